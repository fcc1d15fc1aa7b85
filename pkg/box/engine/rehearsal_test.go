package engine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAVolumeOnAnotherHostIsRecognised(t *testing.T) {
	for _, options := range []map[string]string{
		{"type": "nfs", "device": ":/export", "o": "addr=192.0.2.1"},
		{"type": "cifs", "device": "//192.0.2.1/share"},
		{"type": "ceph", "device": "192.0.2.1:6789:/"},
	} {
		require.True(t, isOnNetwork(options), options)
	}
	for _, options := range []map[string]string{nil, {"type": "tmpfs", "device": "tmpfs"}, {"type": "none", "device": "/srv/data", "o": "bind"}} {
		require.False(t, isOnNetwork(options), options)
	}
}
