package takeover

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/kmod"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/node/netplan"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// This file has the decisions. It does no I/O.

// A query says what a survey is to look for.
type query struct {
	Disks    []string // as the operator has named them
	Replicas []netip.AddrPort
	Needed   string // a directory
}

// facts are the result of a survey.
type facts struct {
	Disks       []disk
	Network     netplan.Description
	CardDrivers []driver
	FreeMemory  int64
	HostKeys    int
	UEFI        bool
	SecureBoot  bool
	NoKexec     string // why not
	NoCluster   string // why it reaches no replica
	Order       order  // of the live system

	// IsComplete is false if the survey has ended early, or if the installer is too old to use.
	IsComplete  bool
	Mounts      []mounted
	Swap        []string
	Workloads   []workload
	Vendor      string // of the server, by SMBIOS
	NetworkBoot bool   // UEFI has started it from the network

	Needed location // of the query's
}

type disk struct {
	Path, Model, Serial string
	Size                int64
	Sector              int
	IDs                 string   // of its partition table and file systems
	Contents            []string // for people
	Drivers             []driver
	Names               []string // those of the query that mean it
	Volumes             []string // the partitions, arrays and volumes on it
	Redundant           []string // those of them that survive the loss of a disk, or may do so
	UUIDs               []string // of what is directly on it, or on its partitions

	HasRoot, HasCorebox, Removable bool
	HasBootCode, HasESP            bool
	IsBare                         bool // it has a file system in place of a partition table
	IsRemote, Encrypted            bool
}

func (d disk) describe() []string {
	return append([]string{strings.Join(strings.Fields(d.Path+" "+size.Human(uint64(d.Size))+" "+d.Model+" "+d.Serial), " ")}, d.Contents...)
}

// A driver is the module that the running kernel uses for a device with an alias.
type driver struct{ Module, Alias string }

// needs are what an image asks of a server.
type needs struct {
	memory, freeMemory int64
	cards, disks       driverSet // the boot disk's must be in the initramfs
}

// A driverSet has the patterns of the devices that each module drives.
type driverSet map[string][]string

// missing also goes by the aliases, because a module may have another name in another kernel.
func (s driverSet) missing(used []driver) string {
	for _, d := range used {
		_, found := s[d.Module]
		for _, patterns := range s {
			found = found || slices.ContainsFunc(patterns, func(pattern string) bool { return kmod.Match(pattern, d.Alias) })
		}
		if !found {
			return d.Module
		}
	}
	return ""
}

// An order is what the operator has agreed to. It goes into the live system.
type order struct {
	Request          Request
	Command, Role    string
	Disk             disk
	Wiped            []disk
	Replicas         []netip.AddrPort
	Warnings         []string
	Hostname, Window string
	Port             int
	Keys             []string
	Network          []byte
	Timeout          time.Duration

	Mirror string // the path of the one of Wiped that becomes the boot disk's mirror, or ""
	Mounts []carriedMount
	Lacks  []string      // what the server has, and the node will not
	Before netplan.State // of the old system's network
}

// erased returns the boot disk first.
func (o order) erased() []disk { return append([]disk{o.Disk}, o.Wiped...) }

func (o order) spared(all []disk) []disk {
	return lists.Filter(all, func(d disk) bool {
		return !slices.ContainsFunc(o.erased(), func(erased disk) bool { return erased.Path == d.Path })
	})
}

func (i *Installation) plan(old Login, f facts, n needs) (o order, err error) {
	o = order{Request: i.Request, Hostname: cmp.Or(i.Name, old.Hostname), Window: i.Window, Port: old.port, Network: i.Network, Timeout: i.Timeout}
	o.Command = i.Command
	if i.Config == nil { // a config may bring a tunnel, or another cluster
		o.Replicas = i.Replicas
	}
	o.takeKeys(slices.Concat(old.keys, i.Keys))
	if i.keepsNetwork() && !f.Network.HasDNS {
		o.Warnings = append(o.Warnings, "the node has no DNS server, and cannot pull images without one; name one with --network, or later with DNS= in its /etc/systemd/network")
	}
	if o.Network == nil {
		o.Network = f.Network.Config
	}
	_, network := provision.PreviewNetwork(provision.Document{Name: "network", Text: o.Network})
	switch {
	case f.SecureBoot:
		return o, errors.New("it has Secure Boot, and would not start this image; turn that off at the hoster")
	case f.NoKexec != "":
		return o, errors.New(f.NoKexec + "; " + useRescue)
	case f.FreeMemory < n.freeMemory:
		return o, fmt.Errorf("it has %d MiB of memory free, and kexec needs %d; stop some services", f.FreeMemory>>20, n.freeMemory>>20)
	case len(o.Keys) == 0 && i.Config == nil:
		return o, errors.New("the user has no key in ~/.ssh/authorized_keys, and a node takes no passwords; pass --ssh-key ~/.ssh/id_ed25519.pub")
	case f.HostKeys == 0 || o.Port == 0:
		return o, errors.New("its SSH port or its host keys in /etc/ssh cannot be found; it must run OpenSSH")
	case i.Network == nil && len(f.Network.Cards) == 0:
		return o, errors.New("none of its Ethernet cards has an address; describe the network with --network")
	case network.Failed():
		return o, fmt.Errorf("%s; describe the network with --network", network.Errors()[0])
	case i.keepsNetwork() && i.Subnet.IsValid() && !slices.ContainsFunc(f.Network.Addresses, i.Subnet.Contains):
		return o, fmt.Errorf("--subnet %s has none of its addresses, which are %v", i.Subnet, f.Network.Addresses)
	case f.NoCluster != "":
		return o, errors.New(f.NoCluster)
	case i.Name == "" && (strings.HasPrefix(old.Hostname, "rescue") || strings.HasPrefix(old.Hostname, "localhost")):
		return o, fmt.Errorf("its host name is %s; give the node a name of its own with --name", old.Hostname)
	}
	if err := o.takeDisks(f.Disks, i.Replace); err != nil {
		return o, err
	}
	if !f.UEFI && o.Disk.Sector > 512 {
		return o, fmt.Errorf("a BIOS cannot boot from the %d-byte sectors of %s; switch the server to UEFI", o.Disk.Sector, o.Disk.Path)
	}
	if module := cmp.Or(n.disks.missing(o.Disk.Drivers), n.cards.missing(f.CardDrivers)); module != "" {
		return o, fmt.Errorf("its disk or network card needs the driver %s, which this image lacks; the flavor metal has more: 'make install FLAVOR=metal', or --flavor metal for a channel's", module)
	}
	o.compare(f, n)
	return o, nil
}

func (o *order) takeKeys(lines []string) {
	for _, key := range lines {
		if key == "" || strings.HasPrefix(key, "#") || slices.Contains(o.Keys, key) {
			continue
		}
		if err := authorized.Check(key); err != nil {
			o.Warnings = append(o.Warnings, fmt.Sprintf("the SSH key that ends in %q is left out: %v", key[max(0, len(key)-30):], err))
			continue
		}
		o.Keys = append(o.Keys, key)
	}
}

// describeKeys quotes and shortens the comments, which come from the server.
func (o order) describeKeys() (lines []string) {
	if len(o.Keys) == 0 {
		return []string{"only those of the config"}
	}
	for _, text := range o.Keys {
		key, comment, options, _, err := ssh.ParseAuthorizedKey([]byte(text))
		if err != nil {
			lines = append(lines, fmt.Sprintf("%.60q", text))
			continue
		}
		line := fmt.Sprintf("%s %.60q", ssh.FingerprintSHA256(key), comment)
		if len(options) > 0 {
			line += fmt.Sprintf(", with the options %.60q", strings.Join(options, ","))
		}
		lines = append(lines, line)
	}
	return lines
}

func (o *order) takeDisks(all []disk, replace bool) (err error) {
	o.Disk, err = chooseDisk(all, o.Request.Disk, replace)
	if err != nil {
		return err
	}
	for _, name := range o.Request.Wipe {
		found := withName(o.spared(all), name)
		if len(found) != 1 {
			return fmt.Errorf("--wipe %s names no further whole disk; it has %s", name, list(all))
		}
		if _, err := findAgain(all, found[0]); err != nil {
			return err
		}
		o.Wiped = append(o.Wiped, found[0])
	}
	for _, other := range o.spared(all) {
		if other.HasCorebox && !o.Disk.HasCorebox {
			return fmt.Errorf("the server might boot the corebox node on %s instead; install to that disk, or pass --wipe %[1]s", other.Path)
		}
		if slices.ContainsFunc(o.erased(), other.sharesVolume) {
			o.Warnings = append(o.Warnings, fmt.Sprintf("%s shares an array or a volume with an erased disk: half of a mirror can still boot the OLD system, and any other loses its data; --wipe %[1]s erases it too", other.Path))
		}
	}
	if len(all) > 2 { // with two, a mix-up hits the boot disk, which a node protects
		return o.Request.checkDeviceNames()
	}
	return nil
}

func (d disk) sharesVolume(other disk) bool {
	return slices.ContainsFunc(d.Volumes, func(name string) bool { return slices.Contains(other.Volumes, name) })
}

const useRescue = "start the hoster's rescue system and repeat this command, or run 'corebox install' there"

// chooseDisk never guesses: it takes the named disk, or the only one that could be meant.
// The disk of the running system is not preferred, because it may be the temporary one of a rescue system.
func chooseDisk(all []disk, named string, replace bool) (disk, error) {
	if ours := lists.Filter(all, func(d disk) bool { return d.HasCorebox }); len(ours) > 0 && !replace {
		return disk{}, fmt.Errorf("%s holds a corebox node; boot from it or, to give up that node and its data, pass --replace", ours[0].Path)
	}
	found := lists.Filter(all, func(d disk) bool { return d.HasRoot || (!d.Removable && d.Size >= layout.MinDisk) })
	if named != "" {
		found = withName(all, named)
	}
	if len(found) != 1 {
		return disk{}, fmt.Errorf("name the whole disk that it boots from with --disk; it has %s", list(all))
	}
	chosen := found[0]
	if chosen.Size < layout.MinDisk {
		return disk{}, fmt.Errorf("%s has %d MiB, and corebox needs %d", chosen.Path, chosen.Size>>20, int64(layout.MinDisk)>>20)
	}
	return findAgain(all, chosen)
}

// findAgain ignores the path, which another kernel may give to another disk.
func findAgain(all []disk, agreed disk) (disk, error) {
	found := lists.Filter(all, func(d disk) bool { return d.Size == agreed.Size && d.Serial == agreed.Serial && d.IDs == agreed.IDs })
	switch len(found) {
	case 0:
		return disk{}, fmt.Errorf("the live system does not see the disk %s, but %s", agreed.describe()[0], list(all))
	case 1:
		return found[0], nil
	}
	return disk{}, fmt.Errorf("only their names tell %s apart, and those may change; give one a new partition table", list(found))
}

func withName(all []disk, name string) []disk {
	return lists.Filter(all, func(d disk) bool { return slices.Contains(d.Names, name) })
}

func list(disks []disk) string {
	texts := lists.Map(disks, func(d disk) string { return d.describe()[0] + " (" + strings.Join(d.Contents, "; ") + ")" })
	return cmp.Or(strings.Join(texts, " and "), "no disk")
}
