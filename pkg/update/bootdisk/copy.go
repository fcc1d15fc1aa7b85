package bootdisk

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/region"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/sdboot"
)

// A copier makes one disk of a mirror boot what the other does. The target boots a whole slot at
// every point. It may have a version in the slot with the other letter.
type copier struct {
	target *Disk
	to     *view
	source *Disk
	from   *view
}

// errSlotInUse says that the target boots the source's good version now, and that the rest has to
// wait for that boot.
var errSlotInUse = errors.New("the running slot has to be replaced")

// catchUp is run for a target that the node runs from. See Disk.CatchUp.
func (c copier) catchUp() (reboot bool, err error) {
	own, err := c.to.generation()
	if err != nil {
		return false, err
	}
	theirs, err := c.from.generation()
	if err != nil || theirs <= own {
		return false, err
	}
	started := c.to.running.image
	err = c.run()
	if errors.Is(err, errSlotInUse) {
		return true, nil
	}
	next, _ := order(c.to.running, c.to.other)
	return next.image.CommandLine != started.CommandLine, err // it has the root hash
}

func (c copier) run() error {
	if err := c.copyFiles(""); err != nil {
		return err
	}
	var inUse *slot
	if c.target.isRunning != nil {
		inUse = c.to.running
	}
	good, second := c.from.goodFirst()
	kept, spare := c.to.goodFirst()
	wouldReplaceRunning := spare == inUse && !holds(kept, good)
	if wouldReplaceRunning || holds(spare, good) {
		kept, spare = spare, kept
	}
	if !holds(kept, good) {
		if err := c.replace(spare, kept, good); err != nil {
			return err
		}
		kept, spare = spare, kept
	}
	if err := c.copyKernel(kept, good); err != nil {
		return err
	}
	if spare == inUse && !holds(spare, second) {
		return cmp.Or(c.vacate(spare, kept), errSlotInUse)
	}
	if err := c.copySecond(spare, kept, second); err != nil {
		return err
	}
	c.to.running, c.to.other = kept, spare
	if good != c.from.running {
		c.to.running, c.to.other = spare, kept
	}
	return c.commit()
}

// goodFirst returns a slot that can be relied on, if there is one, and the other slot.
func (v *view) goodFirst() (good, second *slot) {
	if v.running.status != Good && v.other.status == Good {
		return v.other, v.running
	}
	return v.running, v.other
}

func holds(s, original *slot) bool {
	return s.status != Empty && original.status != Empty && s.image.RootHash == original.image.RootHash
}

func (c copier) copySecond(s, kept, original *slot) error {
	if original.status == Empty {
		return nil
	}
	if !holds(s, original) {
		if err := c.replace(s, kept, original); err != nil {
			return err
		}
	}
	return c.copyKernel(s, original)
}

// vacate leaves the target only the slot kept to boot.
func (c copier) vacate(s, kept *slot) error {
	c.to.running, c.to.other = kept, s
	kept.status, s.status, s.image = Good, Empty, sdboot.Image{}
	return c.to.commit()
}

// replace gives a slot the partitions of the original, and verifies them.
func (c copier) replace(s, kept, original *slot) error {
	if err := c.vacate(s, kept); err != nil {
		return err
	}
	head, err := verity.ReadSuperblock(region.Of(c.source.medium, original.tree))
	if err == nil {
		err = c.copyPartition(s.root, original.root, head.Size)
	}
	if err == nil {
		err = c.copyPartition(s.tree, original.tree, verity.TreeSize(head.Size))
	}
	if err == nil {
		err = c.target.checkRoot(s, original.image.RootHash)
	}
	if err != nil {
		return fmt.Errorf("cannot copy version %s: %w", original.image.Version, err)
	}
	return c.target.setPartitionIDs(c.to, original.image.RootHash)
}

func (c copier) copyPartition(to, from gpt.Partition, size int64) error {
	data := io.NewSectionReader(region.Of(c.source.medium, from), 0, size)
	if _, err := io.CopyBuffer(io.NewOffsetWriter(region.Of(c.target.medium, to), 0), data, make([]byte, 1<<20)); err != nil {
		return err
	}
	return c.target.medium.Sync()
}

// copyKernel stores the original's UKI, unless the slot has it. The next commit switches to it.
func (c copier) copyKernel(s, original *slot) error {
	same := holds(s, original) && s.file.Size() == original.file.Size() && s.image.CommandLine == original.image.CommandLine
	if same && s.record.SHA256 == original.record.SHA256 {
		return nil
	}
	if err := c.from.checkKernel(original); err != nil {
		return err
	}
	kernel, err := c.from.files.Reader(original.file)
	if err != nil {
		return err
	}
	if err := c.to.reclaim(); err != nil {
		return err
	}
	s.file, err = c.to.files.Store(original.file.Name, kernel, kernel.Size())
	s.image, s.record = original.image, record{SHA256: original.record.SHA256}
	return err
}

// commit gives the target the statuses and boot counters of the source, and then its generation.
func (c copier) commit() error {
	for s, original := range map[*slot]*slot{c.to.running: c.from.running, c.to.other: c.from.other} {
		s.status, s.record, s.file.Name = original.status, original.record, original.file.Name
	}
	if err := c.to.commit(); err != nil {
		return err
	}
	generation, err := c.from.generation()
	if err != nil {
		return err
	}
	return c.to.setGeneration(generation)
}
