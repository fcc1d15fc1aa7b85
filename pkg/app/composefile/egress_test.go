package composefile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestEgress(t *testing.T) {
	file := func(top, service string) map[string]string {
		return map[string]string{"compose.yaml": "x-corebox: {" + top + "}\nservices:\n  vpn: {image: a}\n  web: {image: a, " + service + "}"}
	}
	for _, c := range []struct {
		top, service, label string
		settings            project.EgressSettings
	}{
		{"", "", egress.NoMetadata, project.EgressSettings{}},
		{"", "network_mode: bridge, labels: {a: b}", egress.NoMetadata, project.EgressSettings{}},
		{"", "x-corebox: {metadata: true}", "", project.EgressSettings{Metadata: true}},
		{"metadata: true", "", "", project.EgressSettings{Metadata: true}},
		{"metadata: true", "x-corebox: {metadata: 'false'}", egress.NoMetadata, project.EgressSettings{}},
		{"confined: false", "", egress.NoMetadata, project.EgressSettings{Unconfined: true}},
		{"confined: false", "x-corebox: {confined: true}", egress.Confined, project.EgressSettings{Confined: true}},
		{"", "network_mode: host", egress.NoMetadata, project.EgressSettings{}},
		{"confined: true", "network_mode: 'service:vpn'", "", project.EgressSettings{Confined: true}},
	} {
		byName, _, err := read(t, file(c.top, c.service))
		require.NoError(t, err, c)
		require.Equal(t, c.label, byName["web"].Egress(), c)
		require.Equal(t, c.settings, byName["web"].EgressSettings, c)
		require.False(t, byName["web"].ReadsMetadataUnasked(), c)
	}
	for _, c := range [][3]string{
		{"metadata: maybe", "", `x-corebox.metadata: "maybe" is neither true nor false`},
		{"", "x-corebox: {confined: 2}", `x-corebox.confined: "2" is neither true nor false`},
		{"", "network_mode: 'service:vpn', x-corebox: {metadata: true}", "uses the network of service vpn"},
		{"", "network_mode: host, x-corebox: {confined: true}", "cannot hold with 'network_mode: host'"},
		{"confined: true", "x-corebox: {metadata: true}", "keeps it from the metadata service too"},
		{"", "labels: {io.corebox.egress: ''}", "is reserved"},
		{"", "labels: {io.corebox.metadata: 'true'}", "is reserved; use x-corebox.metadata instead"},
		{"", "pre_start: [{command: [x], labels: {io.corebox.egress: ''}}]", "is reserved"},
	} {
		_, _, err := read(t, file(c[0], c[1]))
		require.ErrorContains(t, err, c[2])
	}
}

func TestAllowingMetadataRestartsNoServiceOfAnEarlierRelease(t *testing.T) {
	closed, _, err := read(t, map[string]string{"compose.yaml": "services: {db: {image: a}}"})
	require.NoError(t, err)
	allowed, _, err := read(t, map[string]string{"compose.yaml": "services: {db: {image: a, x-corebox: {metadata: true, confined: false}}}"})
	require.NoError(t, err)
	earlier := closed["db"].WithEgress("")
	require.True(t, earlier.ReadsMetadataUnasked())
	require.Equal(t, earlier.Summary(), allowed["db"].Summary())
}
