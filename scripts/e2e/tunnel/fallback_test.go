//go:build full

package tunnel

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestAFallbackAndTheWayBack gives a node the programs of version.Previous. Its next boot has this release again, with the
// file and the key of before. TestClusterUpgradesInTheTunnel in scripts/e2e/vm has a real fallback.
func TestAFallbackAndTheWayBack(t *testing.T) {
	w := newWorld(t).(*world)
	t.Setenv("COREBOX_TEST_RELEASE", version.Previous)
	first, second := w.Nodes[0], w.Nodes[1]
	w.Host("cp", sequence.Build(t)+"/corebox", second.Dir+"/var/corebox")
	w.Check(w.Do("join node2"))

	second.Run(`mount --bind /var/corebox "$(realpath /usr/bin/noded)"; systemctl restart boxd noded`)
	w.Check(w.checkAllFlow())
	for _, n := range []*lab.Node{first, second} { // each release reads the other's status
		n.AwaitLines(2, " healthy .* encrypted", "nodectl nodes")
	}

	w.Check(w.Do("reboot node2"))
	w.Check(w.check())
}
