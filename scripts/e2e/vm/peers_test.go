//go:build full

package vm_test

import (
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// TestPeers drives a node with the clients that scripts/box/peers/build provides.
func TestPeers(t *testing.T) {
	t.Parallel()
	n := boot(t, vm.Config{DiskSize: "8G", Ports: map[int]int{2376: 0}})
	n.container()
	n.page(t)
	t.Run("crictl", func(t *testing.T) { n.in(t).pod(t) })
	t.Run("docker from outside", func(t *testing.T) { n.in(t).outside(t) })
}
