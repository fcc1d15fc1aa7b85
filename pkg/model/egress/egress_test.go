package egress

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMetadataAddresses(t *testing.T) {
	all, err := MetadataAddresses("192.0.2.9,2001:db8::9")
	require.NoError(t, err)
	for _, text := range []string{"169.254.169.254", "fd00:ec2::254", "168.63.129.16", "192.0.2.9", "2001:db8::9"} {
		require.Contains(t, all, netip.MustParseAddr(text))
	}
	_, err = MetadataAddresses("192.0.2.0/24")
	require.ErrorContains(t, err, MetadataVariable)
}

func TestPortsLastUntilThereAreNone(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Dir(root+portsFile), 0o755))
	ports := Ports{"shop": {{Address: netip.MustParseAddrPort("192.0.2.1:53"), UDP: true}}}
	require.NoError(t, ports.Save(root))
	require.Equal(t, ports, ReadPorts(root))
	require.NoError(t, Ports{}.Save(root))
	require.NoFileExists(t, root+portsFile)
}
