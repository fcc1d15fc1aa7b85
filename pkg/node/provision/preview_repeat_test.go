package provision

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARepeatedKeyOfANetworkConfigHasItsLastValue(t *testing.T) {
	const text = "version: 2\nethernets:\n  eth0:\n    dhcp4: true\n    addresses: [192.0.2.5/24]\n    dhcp4: false\n"
	files, report := PreviewNetwork(Document{Name: "network-config", Text: []byte(text)})
	require.False(t, report.Failed(), report.String())
	require.Contains(t, report.String(), "line 6 repeats the key")
	require.Contains(t, files, "DHCP=no")
}

func TestANetworkConfigMayBeginWithABrace(t *testing.T) {
	const text = "{version: 2, ethernets: {eth0: {addresses: [192.0.2.5/24]}}}"
	files, report := PreviewNetwork(Document{Name: "network-config", Text: []byte(text)})
	require.False(t, report.Failed(), report.String())
	require.Contains(t, files, "192.0.2.5/24")
}
