package network

import (
	"fmt"
	"slices"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

func cloudInitForms(t *testing.T) []txtar.File {
	archive, err := txtar.ParseFile("testdata/cloud-init.txtar")
	require.NoError(t, err)
	require.NotEmpty(t, archive.Files)
	return archive.Files
}

// facts lists what a description gives the interfaces, in the words of testdata/cloud-init.py.
func facts(t *testing.T, form txtar.File) (list []string) {
	var report document.Report
	c := read("", string(form.Data), &report)
	require.False(t, report.Failed(), "%s:\n%s", form.Name, &report)
	c.Files("", nil, &report)
	require.False(t, report.Failed(), "%s:\n%s", form.Name, &report)
	for _, l := range c.links {
		for fact, holds := range map[string]bool{"dhcp4": l.dhcp4, "dhcp6": l.dhcp6, "no-ra": l.noRA, fmt.Sprint("mtu ", l.mtu): l.mtu != 0} {
			if holds {
				list = append(list, l.id+" "+fact)
			}
		}
		for _, a := range l.addresses {
			list = append(list, l.id+" address "+a.String())
		}
		for _, r := range l.routes {
			list = append(list, fmt.Sprintf("route %s via %s", r.to, r.via))
		}
		if l.master != nil {
			list = append(list, l.id+" in "+l.master.id)
		}
		if l.parent != nil {
			list = append(list, fmt.Sprintf("%s vlan %d on %s", l.id, l.vlanID, l.parent.id))
		}
	}
	slices.Sort(list)
	return list
}

// The slow TestSameAsCloudInit also compares the results.
func TestFormsOfCloudInitAreAccepted(t *testing.T) {
	for _, form := range cloudInitForms(t) {
		require.NotEmpty(t, facts(t, form), form.Name)
	}
}

func TestABondsMemberLosesItsAddressesWithAWarning(t *testing.T) {
	files, report := render("", v2Card+"{dhcp4: true}\nbonds: {b: {interfaces: [eth0], dhcp4: true}}", testCards())
	require.False(t, report.Failed())
	require.Contains(t, report.String(), "the addresses of eth0 have no effect")
	require.Contains(t, files["eth0.network"], "DHCP=no")
	require.Contains(t, files["b.network"], "DHCP=ipv4")
}

func TestARouteOutsideOfTheInterfacesGetsOneOfItsFamily(t *testing.T) {
	const cards = `version: 1
config:
- {type: physical, name: eth0, subnets: [{type: %s}]}
- {type: physical, name: eth1, subnets: [{type: %s}]}
- {type: route, destination: default, gateway: "%s"}`
	for _, c := range []struct{ first, second, gateway string }{
		{"dhcp4", "static, address: '2001:db8::5/64'", "fe80::1"},
		{"dhcp4", "dhcp6", "2001:db8::1"},
		{"dhcp6", "dhcp4", "192.0.2.1"},
		{"dhcp6", "static, address: 198.51.100.5/32", "192.0.2.1"},
		{"static, address: 198.51.100.5/24", "dhcp4", "192.0.2.1"},
	} {
		files, report := render("", fmt.Sprintf(cards, c.first, c.second, c.gateway), nil)
		require.Contains(t, files["eth1.network"], "Gateway="+c.gateway, "%v\n%s", c, report)
	}
}
