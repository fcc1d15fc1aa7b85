package applets

import (
	"os"
	"sync"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/checks"
)

var readAllHelp = sync.OnceValues(func() (map[string]checks.Command, error) {
	all := map[string]checks.Command{}
	for _, a := range Table() {
		if original, ok := map[string]string{"docker": "box", "podman": "box", "etcdctl": "kvctl"}[a.Name]; ok { // hundreds of processes less
			defer func() { all[a.Name] = all[original] }()
			continue
		}
		command, err := checks.ReadHelp("", a.Name)
		if err != nil {
			return nil, err
		}
		all[a.Name] = command
	}
	return all, nil
})

func allHelp(t *testing.T) map[string]checks.Command {
	t.Helper()
	need.Long(t)
	all, err := readAllHelp()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
