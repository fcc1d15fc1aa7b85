package installer

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

func TestADeviceInUseIsNotRetired(t *testing.T) {
	device := roottest.Enter(t).AddBusyDevice("sda", 64<<20)
	require.ErrorIs(t, Retire(device), unix.EBUSY)
}
