package confine

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPortsLastUntilThereAreNone(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Dir(root+portsFile), 0o755))
	ports := Ports{"shop": {{Address: netip.MustParseAddrPort("192.0.2.1:53"), UDP: true}}}
	require.NoError(t, ports.Save(root))
	require.Equal(t, ports, ReadPorts(root))
	require.NoError(t, Ports{}.Save(root))
	require.NoFileExists(t, root+portsFile)
}
