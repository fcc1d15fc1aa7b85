package takeover

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/applets/nodectl/internal/netplan"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/kmod"
	"github.com/corebox-os/corebox/pkg/node/provision"
	"github.com/corebox-os/corebox/pkg/size"
	"github.com/corebox-os/corebox/pkg/sshd/authorized"
)

// This file has the decisions. It does no I/O.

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
	Order       order  // of the live system
}

type disk struct {
	Path, Model, Serial string
	Size                int64
	Sector              int
	IDs                 string   // of its partition table and file systems
	Contents            []string // for people
	Drivers             []driver

	Named, HasRoot, HasCorebox, Removable bool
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
	Disk             disk
	Hostname, Window string
	Port             int
	Keys             []string
	Network          []byte
	Timeout          time.Duration
}

func (i *Installation) plan(old Login, f facts, n needs) (o order, err error) {
	o = order{Request: i.Request, Hostname: cmp.Or(i.Name, old.Hostname), Window: i.Window, Port: old.port, Network: i.Network, Timeout: i.Timeout}
	o.Keys = slices.DeleteFunc(slices.Concat(old.keys, i.Keys), func(key string) bool { return strings.HasPrefix(key, "#") || authorized.Check(key) != nil })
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
	}
	o.Disk, err = chooseDisk(f.Disks, i.Disk, i.Replace)
	if err != nil {
		return o, err
	}
	if !f.UEFI && o.Disk.Sector > 512 {
		return o, fmt.Errorf("a BIOS cannot boot from the %d-byte sectors of %s; switch the server to UEFI", o.Disk.Sector, o.Disk.Path)
	}
	if module := cmp.Or(n.disks.missing(o.Disk.Drivers), n.cards.missing(f.CardDrivers)); module != "" {
		return o, fmt.Errorf("its disk or network card needs the driver %s, which this image lacks; the flavor metal has more: 'make install FLAVOR=metal', or --flavor metal for a channel's", module)
	}
	return o, nil
}

const useRescue = "start the hoster's rescue system and repeat this command, or run 'corebox install' there"

// chooseDisk never guesses: it takes the named disk, or the only one of the running system, or the only one at all.
func chooseDisk(all []disk, named string, replace bool) (disk, error) {
	if ours := matching(all, func(d disk) bool { return d.HasCorebox }); len(ours) > 0 && !replace {
		return disk{}, fmt.Errorf("%s holds a corebox node; boot from it or, to give up that node and its data, pass --replace", ours[0].Path)
	}
	found := matching(all, func(d disk) bool { return d.HasRoot })
	if len(found) == 0 {
		found = matching(all, func(d disk) bool { return !d.Removable && d.Size >= layout.MinDisk })
	}
	if named != "" {
		found = matching(all, func(d disk) bool { return d.Named })
	}
	if len(found) != 1 {
		return disk{}, fmt.Errorf("name the whole disk that it boots from with --disk; it has %s", list(all))
	}
	chosen := found[0]
	if chosen.Size < layout.MinDisk {
		return disk{}, fmt.Errorf("%s has %d MiB, and corebox needs %d", chosen.Path, chosen.Size>>20, int64(layout.MinDisk)>>20)
	}
	if ours := matching(all, func(d disk) bool { return d.HasCorebox }); len(ours) > 0 && !chosen.HasCorebox {
		return disk{}, fmt.Errorf("the server might boot the corebox node on %s instead; install to that disk, or wipe it first", ours[0].Path)
	}
	return findAgain(all, chosen)
}

// findAgain ignores the path, which another kernel may give to another disk.
func findAgain(all []disk, agreed disk) (disk, error) {
	found := matching(all, func(d disk) bool { return d.Size == agreed.Size && d.Serial == agreed.Serial && d.IDs == agreed.IDs })
	switch len(found) {
	case 0:
		return disk{}, fmt.Errorf("the live system does not see the disk %s, but %s", agreed.describe()[0], list(all))
	case 1:
		return found[0], nil
	}
	return disk{}, fmt.Errorf("only their names tell %s apart, and those may change; give one a new partition table", list(found))
}

func matching(all []disk, matches func(disk) bool) []disk {
	return slices.DeleteFunc(slices.Clone(all), func(d disk) bool { return !matches(d) })
}

func list(disks []disk) string {
	var texts []string
	for _, d := range disks {
		texts = append(texts, d.describe()[0]+" ("+strings.Join(d.Contents, "; ")+")")
	}
	return cmp.Or(strings.Join(texts, " and "), "no disk")
}
