package session

import (
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/account"
)

// assumeInChild runs the calling test again in a process that drops root, and then drops it there.
func assumeInChild(t *testing.T) {
	const marker = "SESSION_TEST_CHILD"
	if os.Getenv(marker) == "" {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), marker+"=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	person := Person{User: account.User{UID: 1234, GID: 2345, Home: "/proc"}, Groups: []uint32{2345, 3456}}
	if err := person.Assume(); err != nil {
		t.Fatal(err)
	}
	if err := person.Assume(); err != nil {
		t.Errorf("a user cannot stay who they are: %v", err)
	}
	groups, err := os.Getgroups()
	if err != nil || os.Geteuid() != 1234 || os.Getegid() != 2345 || !slices.Equal(groups, []int{2345, 3456}) {
		t.Errorf("running as %d:%d in groups %v, %v", os.Geteuid(), os.Getegid(), groups, err)
	}
	if dir, err := os.Getwd(); err != nil || dir != person.Home {
		t.Errorf("the working directory is %s, %v", dir, err)
	}
	if err := (Person{}).Assume(); err == nil {
		t.Error("the process became root again")
	}
}
