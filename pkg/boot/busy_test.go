package boot

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

func TestADeviceInUseIsNotRepaired(t *testing.T) {
	device := roottest.Enter(t).AddBusyDevice("sda", 64<<20)
	_, err := prepareRepair(device)
	require.ErrorIs(t, err, unix.EBUSY)
}
