package boot

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/owndisk"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// Both waits count from the loading of the last driver.
const (
	// otherDiskWait is how long further disks may take once there is one to decide by.
	otherDiskWait = 30 * time.Second
	// bootDiskWait is how long the boot disk may take. The firmware has just read from it, so
	// it exists. The wait ends only because this version's driver for it may be broken, and
	// then a reboot is the way to the other slot.
	bootDiskWait = 15 * time.Minute
)

// choose picks the slot on the disk that the firmware started, among the disks that have appeared
// after waiting that long. loader is the ID of the bootloader's partition, or zero. With an
// error, retry says whether to go on waiting.
func choose(disks []candidate, root verity.Hash, loader gpt.GUID, waited time.Duration) (s slot, retry bool, err error) {
	early := waited <= otherDiskWait
	homes := lists.Filter(disks, func(d candidate) bool { return d.has(loader) })
	if loader != (gpt.GUID{}) && len(homes) == 0 {
		return s, waited <= bootDiskWait, fmt.Errorf("%w: no disk has a partition %v; %s", errNoHome, loader, describe(disks))
	}
	homes = lists.Filter(homes, candidate.hasState)
	if len(homes) == 0 { // there is no bootloader, or that of another system
		data, _ := root.Partitions()
		homes = lists.Filter(disks, func(d candidate) bool { return d.has(data) })
	}
	if len(homes) == 0 {
		noDiskYet := len(disks) == 0 && waited <= bootDiskWait
		s, err = find(disks, root)
		return s, early || noDiskYet, err
	}
	possible := distinct(lists.Filter(homes, func(d candidate) bool { return d.trace == owndisk.Possible }))
	var doubt error
	switch {
	case len(possible) == 0:
		doubt = fmt.Errorf("%w: the bootloader has not counted this boot on %s, which is only a copy of it", errNoHome, paths(homes))
		if early {
			return s, true, doubt
		}
		possible = homes
	case len(possible) > 1:
		doubt = fmt.Errorf("cannot tell which of %s the firmware has started, so none is written to; detach the copies and reboot", paths(possible))
	}
	s, err = find(possible, root)
	s.doubt = doubt
	return s, err != nil && early, err
}

// distinct leaves one path to a disk that has several, as in a SAN.
func distinct(disks []candidate) (kept []candidate) {
	for _, d := range disks {
		known := slices.ContainsFunc(kept, func(other candidate) bool { return other.wwid == d.wwid })
		if d.wwid == "" || !known {
			kept = append(kept, d)
		}
	}
	return kept
}

func paths(disks []candidate) string {
	all := lists.Map(disks, func(d candidate) string { return d.path })
	return strings.Join(all, " and ")
}
