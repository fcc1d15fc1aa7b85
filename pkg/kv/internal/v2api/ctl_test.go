package v2api

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestEtcdctl runs etcd's own client of that time, which Debian still has, through ctl.txt.
func TestEtcdctl(t *testing.T) {
	need.Programs(t, "etcdctl")
	_, front := start(t)
	datadriven.RunTest(t, "ctl.txt", func(t *testing.T, d *datadriven.TestData) string {
		var out strings.Builder
		for line := range strings.Lines(d.Input) {
			args := append([]string{"--no-sync", "--timeout", "30s", "--endpoints", front.URL}, strings.Fields(line)...)
			cmd := exec.CommandContext(t.Context(), "etcdctl", args...)
			cmd.Env = []string{"ETCDCTL_API=2"}
			text, err := cmd.CombinedOutput()
			out.Write(text)
			if err != nil {
				out.WriteString(err.Error() + "\n")
			}
		}
		return out.String()
	})
}
