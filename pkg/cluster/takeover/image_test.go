//go:build full

package takeover

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/slotdir"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestTheImageSuitsASmallServer(t *testing.T) {
	slot, err := slotdir.Open(need.Build(t) + "/slot")
	require.NoError(t, err)
	m, err := buildImage(slot)
	require.NoError(t, err)
	t.Logf("MiB: helper %d, live system %d, memory %d, of that free %d", len(m.helper)>>20, len(m.data)>>20, m.memory>>20, m.freeMemory>>20)
	require.Less(t, m.memory, int64(900<<20), "what Linux leaves of 1 GiB")
	for _, module := range []string{"virtio_pci", "virtio_blk", "virtio_scsi", "sd_mod", "ahci", "nvme", "hv_storvsc", "hv_vmbus"} {
		require.Empty(t, m.disks.missing([]driver{{Module: module}}))
	}
	card := []driver{{"renamed", "virtio:d00000001v00001AF4"}}
	require.Empty(t, m.cards.missing(card))
	require.NotEmpty(t, m.disks.missing(card))
}
