//go:build full

package tunnel

import (
	"testing"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestAFallbackAndTheWayBack gives a node the programs of release 0.7.0. Its next boot has this release again, with the
// file and the key of before. TestClusterUpgradesIntoTheTunnel in scripts/e2e/vm has a real fallback.
func TestAFallbackAndTheWayBack(t *testing.T) {
	w := newWorld(t).(*world)
	t.Setenv("COREBOX_TEST_RELEASE", "0.7.0")
	first, second := w.Nodes[0], w.Nodes[1]
	w.Host("cp", sequence.Build(t)+"/corebox", second.Dir+"/var/corebox")
	w.Check(w.Do("join node2"))

	clear(w.closed)
	second.DropTunnel()
	second.Run(`mount --bind /var/corebox "$(realpath /usr/bin/noded)"; systemctl restart boxd noded`)
	w.Check(w.checkAllFlow())
	first.Await("traffic to node2 is not encrypted, because an earlier release runs there", "nodectl problems || :")
	second.Await("tunnel unsupported", "nodectl problems || :") // that release reads the new status

	w.Check(w.Do("reboot node2"))
}
