package installer

import (
	"fmt"

	"github.com/corebox-os/corebox/pkg/disk/layout"
)

const mbrSize = 512

// unfinishedMark is the first sector of a disk while it is written. Whatever else takes the disk
// over replaces it.
func unfinishedMark() (sector [mbrSize]byte) {
	copy(sector[:], "corebox: the installation on this disk has not finished\n")
	return sector
}

// writeAtomically fills a disk and compares it, and only then writes the MBR. Without that sector
// neither firmware nor Linux sees the partitions, so a power cut leaves a complete installation or a
// disk with unfinishedMark. dropCache runs before the comparison.
func writeAtomically(target layout.Target, plan layout.Disk, dropCache func() error) error {
	pending, err := writeUnbootable(target, plan, dropCache)
	if err != nil {
		return err
	}
	return writeMBR(target, pending.mbr)
}

// writeUnbootable is writeAtomically without its last step.
func writeUnbootable(target layout.Target, plan layout.Disk, dropCache func() error) (*pendingMBR, error) {
	if err := writeMBR(target, unfinishedMark()); err != nil {
		return nil, err
	}
	pending := &pendingMBR{Target: target}
	if err := layout.Wipe(pending, plan.Size); err != nil {
		return nil, err
	}
	if err := layout.Write(pending, plan); err != nil {
		return nil, err
	}
	if err := dropCache(); err != nil {
		return nil, fmt.Errorf("cannot flush the buffer cache: %w", err)
	}
	return pending, layout.Check(pending, plan)
}

func writeMBR(target layout.Target, sector [mbrSize]byte) error {
	if _, err := target.WriteAt(sector[:], 0); err != nil {
		return err
	}
	return target.Sync()
}

// A pendingMBR is a disk whose first sector stays in memory.
type pendingMBR struct {
	layout.Target
	mbr [mbrSize]byte
}

func (p *pendingMBR) ReadAt(b []byte, at int64) (int, error) {
	n, err := p.Target.ReadAt(b, at)
	if at < mbrSize {
		copy(b[:n], p.mbr[at:])
	}
	return n, err
}

func (p *pendingMBR) WriteAt(b []byte, at int64) (int, error) {
	held := 0
	if at < mbrSize {
		held = copy(p.mbr[at:], b)
	}
	n, err := p.Target.WriteAt(b[held:], at+int64(held))
	return held + n, err
}
