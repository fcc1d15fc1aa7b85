package session

import (
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/corebox-os/corebox/pkg/base/account"
)

func files(pairs ...string) fstest.MapFS {
	m := fstest.MapFS{}
	for i := 0; i < len(pairs); i += 2 {
		m[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1])}
	}
	return m
}

func TestFind(t *testing.T) {
	root := files("etc/passwd", "core:x:1000:1000::/home/core:/bin/sh\n", "etc/group", "wheel:x:27:core\n")
	core, err := Find(root, "core")
	if err != nil || !reflect.DeepEqual(core.Groups, []uint32{1000, 27}) || core.Secret.HasPassword() {
		t.Errorf("%+v, %v", core, err)
	}
	if _, err := Find(root, "nobody"); err == nil {
		t.Error("found somebody who is not there")
	}
}

func TestRefusal(t *testing.T) {
	now := time.Unix(20000*86400, 0)
	open := account.Secret{Expires: -1}
	for _, test := range []struct {
		uid    uint32
		secret account.Secret
		root   fstest.MapFS
		want   string
	}{
		{1000, open, files(), ""},
		{1000, open, files("run/nologin", "back at noon\n"), "back at noon"},
		{1000, open, files("etc/nologin", ""), "the node is booting or shutting down; only root may log in"},
		{0, open, files("run/nologin", ""), ""},
		{0, account.Secret{Expires: 20000}, files(), "this account has expired; ask an administrator"},
	} {
		got := ""
		if err := (Person{User: account.User{UID: test.uid}, Secret: test.secret}).Refusal(test.root, now); err != nil {
			got = err.Error()
		}
		if got != test.want {
			t.Errorf("uid %d, %v: %q, want %q", test.uid, test.root, got, test.want)
		}
	}
}

func TestEnvironments(t *testing.T) {
	passed := Harmless([]string{"LANG=de", "LC_TIME=C", "TERM=xterm", "LD_PRELOAD=x", "PATH=/x", "LC_", "LANG=\x00"})
	if want := []string{"LANG=de", "LC_TIME=C", "TERM=xterm"}; !reflect.DeepEqual(passed, want) {
		t.Errorf("Harmless gave %q", passed)
	}
	merged := Merge([]string{"A=1", "B=2"}, passed[:1], []string{"A=3", "LANG=en"})
	if want := []string{"A=3", "B=2", "LANG=en"}; !reflect.DeepEqual(merged, want) {
		t.Errorf("Merge gave %q", merged)
	}
}

func TestIsDevelopment(t *testing.T) {
	for line, want := range map[string]bool{"quiet corebox.dev root=x\n": true, "corebox.develop": false, "": false} {
		if IsDevelopment(files("proc/cmdline", line)) != want {
			t.Errorf("%q: %t", line, !want)
		}
	}
}

func TestNews(t *testing.T) {
	home := t.TempDir()
	root := files("etc/motd", "welcome\n", "run/motd.d/10-update", "reboot soon\n")
	person := Person{User: account.User{Home: home}}
	if got := person.News(root); got != "welcome\nreboot soon\n" {
		t.Errorf("News is %q", got)
	}
	if err := os.WriteFile(home+"/.hushlogin", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if got := person.News(root); got != "" {
		t.Errorf("who wants no news gets %q", got)
	}
}

// Everybody may stay who they are.
func TestAssume(t *testing.T) {
	if os.Getuid() == 0 {
		assumeInChild(t) // in this process it would take root from all other tests
		return
	}
	t.Chdir("/")
	person := Person{User: account.User{UID: uint32(os.Getuid()), Home: t.TempDir()}}
	if err := person.Assume(); err != nil {
		t.Fatal(err)
	}
	if dir, err := os.Getwd(); err != nil || !strings.HasPrefix(dir, person.Home) {
		t.Errorf("in %s, %v", dir, err)
	}
}
