package run

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/control/rollout"
)

const (
	// maxListed is the size up to which a group's progress has lines for each node.
	maxListed = 10
	// maxExamples is how many nodes with a problem a larger group names.
	maxExamples = 3
	// stretches divides the way of a large group to a revision, and its way back. Each stretch ends with a line.
	stretches = 5
)

// A digest tells the course of a rollout in a number of lines that does not grow with its group.
type digest struct {
	isLarge  bool // it stays so while a deletion takes the members away
	activity string
	named    []string // the nodes whose problems it has told

	phase rollout.Phase
	most  int // nodes that had yet to change in this phase
	told  int // stretches of those
}

// news returns the lines for the next state of a rollout.
func (d *digest) news(s rollout.Status) (lines []string) {
	activity := ""
	if s.OnPause || s.Batch.IsCanary { // other batches may be many
		activity = s.Activity()
	}
	if activity != d.activity && activity != "" {
		lines = append(lines, activity)
	}
	d.activity = activity
	d.isLarge = d.isLarge || len(s.Members) > maxListed
	if !d.isLarge {
		return lines
	}
	lines = append(lines, d.problems(s)...)
	if d.endsStretch(s) {
		lines = append(lines, s.Summary())
	}
	return lines
}

func (d *digest) problems(s rollout.Status) (lines []string) {
	for _, m := range s.Members {
		mayHalt := m.Standing == rollout.Failed && s.Phase == rollout.Rolling && s.Budget == 0 // which has a line of its own
		if m.Reason == "" || mayHalt || len(d.named) == maxExamples || slices.Contains(d.named, m.Node) {
			continue
		}
		d.named = append(d.named, m.Node)
		lines = append(lines, m.Node+": "+describeMember(m))
	}
	return lines
}

func (d *digest) endsStretch(s rollout.Status) bool {
	if s.Phase != d.phase {
		d.phase, d.most, d.told = s.Phase, 0, 0
	}
	remaining := len(s.With(rollout.Waiting)) + len(s.With(rollout.Applying))
	if remaining == 0 { // the result follows
		return false
	}
	d.most = max(d.most, remaining)
	done := stretches * (d.most - remaining) / d.most
	isNews := done > d.told
	d.told = max(d.told, done)
	return isNews
}
