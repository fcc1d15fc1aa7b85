package disks

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/node/config"
)

const (
	bootDiskName = config.BootDisk
	// defaultState is STATE's size if another partition takes the rest, and nothing says more.
	defaultState = 8 << 30
	// The number of the root partition on Fedora CoreOS and on Flatcar.
	fcosRoot, flatcarRoot = 4, 9
)

var errWipeBootDisk = errors.New("the partition table of the boot disk cannot be wiped")

// meansState reports whether a partition of a config is the one that holds a node's data:
// STATE here, and the root partition on the systems that configs are written for.
func meansState(w types.Partition) bool {
	if label := value(w.Label); label != "" {
		return label == "STATE" || strings.EqualFold(label, "root")
	}
	isTheirRoot := w.Number == fcosRoot || w.Number == flatcarRoot
	return value(w.Resize) && isTheirRoot
}

// checkOnBootDisk refuses what no boot disk allows.
func checkOnBootDisk(w types.Partition) error {
	switch {
	case meansState(w):
		moves := value(w.StartMiB) != 0 || value(w.GUID) != "" || value(w.TypeGUID) != ""
		if moves || !shouldExist(w) {
			return errors.New("this is STATE, of which only the size can be set")
		}
	case slices.Contains(strings.Fields("ESP ROOT-A ROOT-B VERITY-A VERITY-B BIOS-BOOT EFI-SYSTEM boot OEM USR-A USR-B"), value(w.Label)):
		return fmt.Errorf("%s is a partition of the system, which a config cannot change", *w.Label)
	case isSystemType(guidOr(w.TypeGUID, gpt.GUID{})):
		return errors.New("only the system's partitions may have this type on the boot disk")
	}
	return nil
}

// isSystem reports whether a partition of the boot disk is STATE or lies before it.
func isSystem(p, state gpt.Partition) bool { return p.Start <= state.Start }

// arrangeBootDisk is arrange for the boot disk. The system's partitions stay as they are,
// except for the size of STATE, which never gets smaller than its filesystem. It returns the
// labels of the partitions that could not have the number that they asked for.
func arrangeBootDisk(table *gpt.Table, stateNumber int, filesystemSize int64, wanted []types.Partition) (renumbered []string, err error) {
	i := slices.IndexFunc(table.Partitions, func(p gpt.Partition) bool { return p.Number == stateNumber })
	if i < 0 {
		return nil, errors.New("cannot find STATE in the partition table")
	}
	state := table.Partitions[i]
	var askedSize int64
	var extras []types.Partition
	for _, w := range wanted {
		if err := checkOnBootDisk(w); err != nil {
			return nil, err
		}
		takenBySystem := slices.ContainsFunc(table.Partitions, func(p gpt.Partition) bool { return p.Number == w.Number && isSystem(p, state) })
		switch {
		case meansState(w):
			askedSize = max(askedSize, mib(w.SizeMiB)) // both root and var may stand for it
			continue
		case takenBySystem && value(w.Label) == "":
			return nil, fmt.Errorf("partition %d belongs to the system; give a label in place of the number", w.Number)
		case takenBySystem:
			renumbered = append(renumbered, *w.Label)
			w.Number = otherNumber(table, slices.Concat(wanted, extras), *w.Label)
		}
		extras = append(extras, w)
	}
	before := slices.DeleteFunc(slices.Clone(table.Partitions), func(p gpt.Partition) bool { return p.Start >= state.Start })
	state, err = sizeState(table, state, askedSize, filesystemSize, extras)
	if err != nil {
		return nil, err
	}
	table.Partitions[i] = state
	if err := arrange(table, extras); err != nil {
		return nil, err
	}
	return renumbered, checkSystemKept(table, append(before, state), state)
}

// otherNumber returns the number of the partition with a label, or else an unused one. With a
// number, the partition keeps its place in the order in which they are created.
func otherNumber(table *gpt.Table, wanted []types.Partition, label string) int {
	if i := indexOf(table, types.Partition{Label: &label}); i >= 0 {
		return table.Partitions[i].Number
	}
	return unusedNumber(table, wanted)
}

// sizeState returns STATE with the size that was asked for, or else with what the new
// partitions leave.
func sizeState(table *gpt.Table, state gpt.Partition, asked, filesystemSize int64, extras []types.Partition) (gpt.Partition, error) {
	available := state.Size + max(0, freeSpace(table, state.End()))
	missing := slices.DeleteFunc(slices.Clone(extras), func(w types.Partition) bool { return !shouldExist(w) || indexOf(table, w) >= 0 })
	switch {
	case asked > available:
		return state, fmt.Errorf("STATE cannot have %d MiB: the disk has %d for it", asked>>20, available>>20)
	case asked > 0:
		state.Size = asked
		state.Attributes |= gpt.FixedSize
	case len(missing) > 0:
		state.Size = min(available, leftBy(missing, state.Start, available))
	}
	if state.Size < filesystemSize {
		return state, fmt.Errorf("STATE would have %d MiB, but its filesystem has %d and cannot shrink; leave it more, or start from a fresh disk image",
			max(0, state.Size)>>20, filesystemSize>>20)
	}
	return state, nil
}

// leftBy returns how much of the space from an offset on new partitions leave to STATE.
func leftBy(partitions []types.Partition, offset, available int64) int64 {
	var starts []int64
	var total int64
	fillsDisk := false
	for _, w := range partitions {
		if start := mib(w.StartMiB); start > 0 {
			starts = append(starts, start)
		}
		total += mib(w.SizeMiB)
		fillsDisk = fillsDisk || mib(w.SizeMiB) == 0
	}
	switch {
	case len(starts) > 0:
		return slices.Min(starts) - offset
	case fillsDisk:
		return defaultState
	}
	return available - total
}

// checkSystemKept is the last guard before a table for the boot disk is accepted.
func checkSystemKept(table *gpt.Table, system []gpt.Partition, state gpt.Partition) error {
	for _, p := range system {
		if !slices.Contains(table.Partitions, p) {
			return fmt.Errorf("partition %d belongs to the system", p.Number)
		}
	}
	for _, p := range table.Partitions {
		if isSystem(p, state) && !slices.Contains(system, p) {
			return fmt.Errorf("partition %d must lie behind STATE", p.Number)
		}
	}
	return table.Check()
}

func isSystemType(t gpt.GUID) bool { return t == gpt.ESP || t.IsRoot() || t.IsVerity() || t == gpt.Var }
