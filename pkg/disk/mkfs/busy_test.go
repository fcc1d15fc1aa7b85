package mkfs

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

func TestADeviceInUseIsNotFormatted(t *testing.T) {
	device := roottest.Enter(t).AddBusyDevice("sda", 64<<20)
	require.ErrorIs(t, Ext4(device, Options{}), unix.EBUSY)
}
