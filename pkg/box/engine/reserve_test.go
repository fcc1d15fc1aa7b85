package engine

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReserve(t *testing.T) {
	for _, c := range []struct{ own, containers, tasks, want string }{
		{"/boxd/engine", "/boxd/containers", "780\n", "50331648 585"},
		{"/boxd/engine", "/boxd/containers", "max\n", "50331648 max"},
		{"/boxd/engine", "/boxd", "780\n", " "},
		{"/boxd/session", "/boxd/containers", "780\n", " "},
	} {
		root := t.TempDir()
		if err := os.MkdirAll(root+"/boxd/engine", 0o755); err != nil {
			t.Fatal(err)
		}
		for name, text := range map[string]string{"cgroup.controllers": "cpu memory pids\n", "memory.min": "50331648\n", "pids.max": c.tasks} {
			if err := os.WriteFile(filepath.Join(root, "boxd", name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		err := reserve(root, c.own, c.containers)
		memory, _ := os.ReadFile(root + "/boxd/engine/memory.min")
		tasks, _ := os.ReadFile(root + "/boxd/containers/pids.max")
		if got := string(memory) + " " + string(tasks); err != nil || got != c.want {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}
