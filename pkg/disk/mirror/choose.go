package mirror

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Choice says which halves make the array. The others are not written to.
type Choice struct {
	Halves []Half
	// Missing is set while a half is expected, and has not been found.
	Missing bool
	// Stale and Diverged are the halves of this array that are left out. A stale one has only older
	// data. A diverged one may have data that no other has.
	Stale, Diverged []Half
}

// Choose decides by the half of the disk that the firmware has started, and those of all other
// disks. Where a copy of a disk leaves two candidates, it takes neither.
func Choose(own Half, others []Half) Choice {
	all := append([]Half{own}, lists.Filter(others, func(h Half) bool { return h.Array == own.Array })...)
	lead, passed := own, []Half(nil)
	for len(lists.Filter(all, lead.inStep)) == 0 && len(passed) < len(all) {
		newer := lists.Filter(all, func(h Half) bool { return h.Supersedes(lead) })
		if len(newer) != 1 {
			break
		}
		lead, passed = newer[0], append(passed, lead)
	}
	c := Choice{Halves: []Half{lead}}
	partners := lists.Filter(all, lead.inStep)
	if len(partners) == 1 {
		c.Halves = append(c.Halves, partners[0])
	}
	// What seems newer may be a copy of the partner that has run elsewhere, and has appeared sooner.
	expectsOne := len(lead.Peers) > 0 || len(passed) > 0
	c.Missing = expectsOne && len(partners) == 0
	for _, h := range all {
		switch {
		case slices.ContainsFunc(c.Halves, h.isOnDiskOf):
		case lead.Supersedes(h), lead.inStep(h), slices.ContainsFunc(passed, h.isOnDiskOf):
			c.Stale = append(c.Stale, h)
		default:
			c.Diverged = append(c.Diverged, h)
		}
	}
	return c
}

func (h Half) isOnDiskOf(other Half) bool { return h.Disk == other.Disk }
