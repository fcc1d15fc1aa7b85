//go:build full || node

package same

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestLive moves a container that counts, with the real criu. It goes on where it was: there,
// or here when its processes cannot be restored there.
func TestLive(t *testing.T) {
	usual, box := os.Getenv("PATH"), boxAsDocker(t)
	engine := func(name, criu string) side {
		t.Setenv("PATH", criu+":"+usual)
		return startBoxd(t, name, box)
	}
	criu, broken := filepath.Join(peers(t), "criu"), t.TempDir()
	if err := os.Symlink("/bin/false", filepath.Join(broken, "criu")); err != nil {
		t.Fatal(err)
	}
	here, there, nowhere := engine("here", criu), engine("there", criu), engine("nowhere", broken)
	for name, to := range map[string]side{"there": there, "nowhere": nowhere} { // ssh -- NAME COMMAND
		if err := os.WriteFile(filepath.Join(box, name), []byte("#!/bin/sh\nDOCKER_HOST=unix://"+to.socket+" exec sh -c \"$*\"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(box, "ssh"), []byte("#!/bin/sh\nwhile [ \"$1\" != -- ]; do shift; done\nshift\nexec \"$@\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	// last prints the last number that the container has counted to, when that is above the one
	// in the file, where it then stands.
	const last = "; until [ \"$(docker logs -n 1 count | tr -d '\\r')\" -gt $(cat ../number) ]; do sleep 0.1; done; docker logs -n 1 count | tr -d '\\r' >../number; docker logs count | head -n 1"
	for _, step := range []struct {
		on         side
		line, want string
	}{
		{here, busybox, "exit: <nil>"},
		{here, "echo 10 >../number; docker run -dt --name count busybox sh -c 'i=0; while echo $i; do i=$((i+1)); sleep 0.05; done'" + last, "\n0\r\nexit: <nil>"},
		{here, "docker migrate --live count --to ssh://nowhere", "the destination refused the container"},
		{here, "docker ps --format '{{.Names}}'" + last, "count\n0\r\nexit: <nil>"},
		{here, "docker migrate --live count --to ssh://there", "done\nexit: <nil>"},
		{here, "test -z \"$(docker ps -aq)\"", "exit: <nil>"},
		{there, "docker ps --format '{{.Names}}'" + last, "count\n"},
	} {
		got := step.on.run("export PATH=" + box + ":$PATH; " + step.line)
		if !strings.Contains(got, step.want) {
			t.Fatalf("%s\n%s\nwant: %s", step.line, got, step.want)
		}
		if step.on == there && strings.Contains(got, "\n0\r\n") {
			t.Errorf("it began anew:\n%s", got)
		}
	}
}
