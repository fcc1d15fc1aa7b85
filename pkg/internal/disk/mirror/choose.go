package mirror

import "slices"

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
	all := append([]Half{own}, filter(others, func(h Half) bool { return h.Array == own.Array })...)
	lead := own
	newer := filter(all, func(h Half) bool { return h.Supersedes(own) })
	if len(newer) == 1 && len(filter(all, own.inStep)) == 0 {
		lead = newer[0]
	}
	c := Choice{Halves: []Half{lead}}
	partners := filter(all, lead.inStep)
	if len(partners) == 1 {
		c.Halves = append(c.Halves, partners[0])
	}
	c.Missing = len(lead.Peers) > 0 && len(partners) == 0
	for _, h := range all {
		switch {
		case slices.ContainsFunc(c.Halves, func(chosen Half) bool { return chosen.Disk == h.Disk }):
		case lead.Supersedes(h), lead.inStep(h):
			c.Stale = append(c.Stale, h)
		default:
			c.Diverged = append(c.Diverged, h)
		}
	}
	return c
}

func filter(halves []Half, keep func(Half) bool) []Half {
	return slices.DeleteFunc(slices.Clone(halves), func(h Half) bool { return !keep(h) })
}
