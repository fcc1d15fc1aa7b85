//go:build full

package netboot

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestApprovalOfRelease030InstallsAHost(t *testing.T) {
	build := exec.Command("../../../scripts/released", "binary", "0.3.0")
	build.Stderr = t.Output()
	output, err := build.Output()
	if err != nil {
		t.Fatal(err)
	}
	earlier := filepath.Join(t.TempDir(), "nodectl")
	if err := os.Symlink(filepath.Join(strings.TrimSpace(string(output)), "corebox"), earlier); err != nil {
		t.Fatal(err)
	}
	first := clustertest.Start(t, 1).Nodes[0]
	first.WriteFile("/host.bu", "variant: fcos\nversion: 1.5.0\nstorage: {files: [{path: /etc/hello, contents: {inline: kept}}]}\n")
	first.MustRun(earlier, "netboot", "approve", string(mac1), "--name", "web1", "--config", "host.bu")

	store := first.Store()
	f := newFixture(t, func(s *Server) {
		s.Dir, s.Now = Dir(first.Root.Path("/var/lib/corebox/netboot")), time.Now
		s.Cluster = func(ctx context.Context, use func(context.Context, Tokens) error) error {
			return use(ctx, authority.New(store))
		}
	})
	base := f.boot(mac1)
	text := f.expect(http.StatusOK, "GET", base+fileConfig, "")
	tokenIn(t, text)
	if got := string(load(t, text).Contents["/etc/hello"]); got != "kept" {
		t.Errorf("the host's config has %q", got)
	}
	f.report(base, installer.StatusInstalled)
	if got := first.MustRun(earlier, "netboot", "list"); !strings.Contains(got, string(Installed)) {
		t.Errorf("after a rollback:\n%s", got)
	}
}
