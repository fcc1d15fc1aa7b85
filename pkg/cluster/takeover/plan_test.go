package takeover

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/node/netplan"
)

const publicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDrQUUe8tpojXOKy7S9TEfte+bxkcgo3hD+iWkNA57EZ"

const dataDisk = `{"ignition": {"version": "3.4.0"}, "storage": {"disks": [{"device": "/dev/sdc", "wipeTable": true}]}}`

func staticNetwork(netplan.Host) (netplan.Description, error) {
	return netplan.Description{
		Cards: []string{"eth0"}, HasDNS: true, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.5")},
		Config: []byte(`{"version": 2, "ethernets": {"eth0": {"addresses": ["192.0.2.5/24"]}}}`),
	}, nil
}

func TestPlan(t *testing.T) {
	var (
		i   Installation
		old Login
		f   facts
	)
	image := needs{freeMemory: 400 << 20, disks: driverSet{"ahci": nil}, cards: driverSet{"ahci": nil, "r8169": {"pci:v000010EC*"}}}
	for n, c := range []struct {
		change func()
		want   string
	}{
		{func() {}, "sdb <nil> []"},
		{func() { i.Disk = "sda" }, "sda <nil>"},
		{func() { i.Disk = "sdb1" }, "with --disk"},
		{func() { i.Disk = "" }, "with --disk"},
		{func() { i.Disk, f.Disks[1].Size = "", 1<<30 }, "with --disk"},
		{func() { i.Disk, f.Disks[1].HasRoot, f.Disks[1].Removable = "", false, true }, "sda <nil>"},
		{func() { i.Disk, f.Disks[0].Size = "", layout.MinDisk-1 }, "sdb <nil>"},
		{func() { i.Disk, f.Disks[0].Size = "", layout.MinDisk }, "with --disk"},
		{func() { f.Disks[1].Size = layout.MinDisk }, "sdb <nil>"},
		{func() { f.Disks[0].IDs, f.Disks[0].Size = "b", 9<<30 }, "sdb <nil>"},
		{func() { f.Disks[0].Volumes = []string{"md0"} }, "--wipe sda erases it too"},
		{func() { f.Disks[0].Volumes, i.Wipe = []string{"md0"}, []string{"sda"} }, "sdb <nil> []"},
		{func() { i.Wipe = []string{"sdb"} }, "no further whole disk"},
		{func() { i.Wipe, f.Disks = []string{"sda"}, append(f.Disks, disk{Size: 8 << 30, IDs: "a"}) }, "only their names"},
		{func() { i.Config = []byte(dataDisk) }, "sdb <nil>"},
		{func() { i.Config, f.Disks = []byte(dataDisk), append(f.Disks, disk{}) }, "/dev/disk/by-id"},
		{func() { i.Subnet = netip.MustParsePrefix("192.0.2.0/24") }, "sdb <nil>"},
		{func() { i.Subnet = netip.MustParsePrefix("10.0.0.0/8") }, "none of its addresses"},
		{func() { f.Network.HasDNS = false }, "no DNS server"},
		{func() { old.Hostname = "rescue" }, "--name"},
		{func() { i.Keys = []string{"ssh-dss AAAA bob"} }, `bob" is left out`},
		{func() { f.Disks = nil }, "no disk"},
		{func() { f.Disks[1].Size = 1 << 30 }, "has 1024 MiB"},
		{func() { f.Disks[0].IDs = "b" }, "only their names"},
		{func() { f.Disks[0].IDs, f.Disks[0].Serial = "b", "other" }, "sdb <nil>"},
		{func() { f.Disks[1].HasCorebox = true }, "pass --replace"},
		{func() { f.Disks[0].HasCorebox = true }, "pass --replace"},
		{func() { f.Disks[1].HasCorebox, i.Replace = true, true }, "sdb <nil>"},
		{func() { f.Disks[0].HasCorebox, i.Replace = true, true }, "might boot"},
		{func() { f.Disks[0].HasCorebox, f.Disks[1].HasCorebox, i.Replace = true, true, true }, "sdb <nil>"},
		{func() { f.Disks[1].Sector = 4096 }, "switch the server to UEFI"},
		{func() { f.Disks[1].Sector, f.UEFI = 4096, true }, "sdb <nil>"},
		{func() { f.Disks[1].Drivers = []driver{{"r8169", ""}} }, "needs the driver r8169"},
		{func() { f.CardDrivers = []driver{{"r8168", "pci:v000010ECd1"}} }, "sdb <nil>"},
		{func() { f.CardDrivers = []driver{{"ice", "pci:v00008086d1"}} }, "needs the driver ice"},
		{func() { f.SecureBoot = true }, "Secure Boot"},
		{func() { f.NoKexec = "forbidden" }, "forbidden; start the hoster's rescue system"},
		{func() { f.FreeMemory = 399 << 20 }, "kexec needs 400"},
		{func() { old.keys = []string{"", "# " + publicKey, "junk"} }, "--ssh-key"},
		{func() { old.keys, i.Keys = nil, []string{publicKey} }, "sdb <nil>"},
		{func() { f.HostKeys = 0 }, "host keys"},
		{func() { f.Network.Cards = nil }, "--network"},
		{func() { i.Network = []byte("version: 2\nwifis: {a: {}}") }, "--network"},
	} {
		i, old = Installation{Request: Request{Disk: "sdb"}}, Login{port: 22, keys: []string{publicKey}}
		f = facts{FreeMemory: 400 << 20, HostKeys: 1, Disks: []disk{
			{Path: "sda", Names: []string{"sda"}, Size: 8 << 30, IDs: "a"},
			{Path: "sdb", Names: []string{"sdb"}, Volumes: []string{"md0"}, Size: 8 << 30, IDs: "b", HasRoot: true, HasBootCode: true, Drivers: []driver{{"ahci", ""}}},
		}}
		f.Network, _ = staticNetwork(netplan.Host{})
		c.change()
		o, err := i.plan(old, f, image)
		require.Contains(t, fmt.Sprint(o.Disk.Path, " ", err, o.Warnings), c.want, "case %d", n)
	}
}
