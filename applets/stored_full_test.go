//go:build full

package applets

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// What the daemons of a release stored opens whole in this version.
func TestReleasedData(t *testing.T) { eachRelease(t, checkData) }

func checkData(t *testing.T, released string) {
	for _, daemon := range []string{"kvd", "boxd"} {
		t.Run(daemon, func(t *testing.T) {
			script, err := filepath.Abs("testdata/released/" + daemon + ".sh")
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			cmd := exec.CommandContext(ctx, "/usr/bin/unshare", "--net", "--mount", "/bin/sh", "-eux", script)
			cmd.Dir, cmd.Env, cmd.WaitDelay = t.TempDir(), append(os.Environ(), "OLD="+released), time.Second
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}
