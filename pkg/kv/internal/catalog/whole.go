package catalog

import "fmt"

// A Gap is revisions that cannot be restored, between the end of some logs and a snapshot.
type Gap struct{ After, Before Object }

func (g Gap) String() string {
	return fmt.Sprintf("the revisions %d to %d, between %s and %s, cannot be restored", g.After.Revision+1, g.Before.Revision-1, stamp(g.After.Time), stamp(g.Before.Time))
}

// Gaps returns those of a history, the oldest first.
func (h *History) Gaps() (gaps []Gap) {
	var end Object
	for i, snapshot := range h.Snapshots {
		if i > 0 && snapshot.Last <= end.Last {
			continue
		}
		if i > 0 && snapshot.Revision > end.Revision+1 {
			gaps = append(gaps, Gap{end, snapshot})
		}
		end = snapshot
		for logs, _ := h.after(end); len(logs) > 0; logs, _ = h.after(end) {
			end = logs[len(logs)-1]
		}
	}
	return gaps
}

// LacksSnapshot reports whether a chain's logs need a snapshot that is not there. A leader that
// stops during its first snapshot leaves a chain without one, which another chain then covers.
func (h *History) LacksSnapshot(c *Chain) bool {
	if len(c.Snapshots) > 0 {
		return false
	}
	end := c.End()
	var earlier *Object
	for i, snapshot := range h.Snapshots {
		if snapshot.Last <= end.Last {
			earlier = &h.Snapshots[i]
		}
	}
	if earlier == nil { // the history begins after these logs
		return len(h.Snapshots) == 0
	}
	_, err := h.logsTo(*earlier, Target{Index: end.Last})
	return err != nil
}

// GapsBefore returns where entries are missing among the logs that lead from an earlier chain to
// the first snapshot of this one.
func (h *History) GapsBefore(c *Chain) (gaps []*GapError) {
	for _, log := range c.Logs {
		leadsThere := h.Snapshots[0].Last+1 < log.First && log.First <= c.Snapshots[0].Last+1
		if !leadsThere || h.hasEntry(log.First-1) {
			continue
		}
		gap := &GapError{After: h.Snapshots[0].Last, Beyond: log}
		for _, other := range h.Logs {
			if other.Last < log.First {
				gap.After = max(gap.After, other.Last)
			}
		}
		gaps = append(gaps, gap)
	}
	return gaps
}
