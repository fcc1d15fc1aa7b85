package backupset

import (
	"cmp"
	"slices"
	"time"
)

// This file puts the backups without a number among the others. A node writes those before its upgrade, and again
// after a fallback.

// A rank is where a backup belongs in a history.
type rank struct {
	// slot is odd for a backup with a number. The others are in the even slots between those.
	slot int
	// time orders the backups of one slot. It is taken from an ancestor that is dated later.
	time time.Time
	// depth counts the generations since that ancestor, and is 0 for a backup that has its own time.
	depth int
}

func (a rank) compare(b rank) int {
	return cmp.Or(a.slot-b.slot, a.time.Compare(b.time), a.depth-b.depth)
}

// inOrder takes backups in the order of their times.
func inOrder(byTime History) History {
	numbered := slices.DeleteFunc(slices.Clone(byTime), func(b Backup) bool { return b.Number == 0 })
	slices.SortStableFunc(numbered, func(a, b Backup) int { return cmp.Or(a.Number-b.Number, cmp.Compare(a.Run, b.Run)) })
	all := append(slices.Clone(numbered), slices.DeleteFunc(byTime, func(b Backup) bool { return b.Number != 0 })...)
	ranks, owners := make([]rank, len(all)), map[string]int{}
	for i, b := range all {
		ranks[i] = rank{slot: 2*i + 1}
		if b.Number == 0 {
			ranks[i] = rank{slot: 2 * numbered.firstAfter(b), time: b.Time}
		}
		for _, s := range b.all() {
			owners[s.ID], owners[cmp.Or(s.Original, s.ID)] = i, i
		}
	}
	isPlaced := make([]bool, len(all))
	var place func(i int)
	place = func(i int) { // a snapshot was made after the one that restic has compared it with, whatever the clock said
		if isPlaced[i] || all[i].Number != 0 {
			return
		}
		isPlaced[i] = true
		for _, s := range all[i].all() {
			if parent, exists := owners[s.Parent]; exists && parent != i {
				place(parent)
				ranks[i] = ranks[i].after(ranks[parent])
			}
		}
	}
	indexes := make([]int, len(all))
	for i := range all {
		indexes[i] = i
		place(i)
	}
	slices.SortStableFunc(indexes, func(a, b int) int { return ranks[a].compare(ranks[b]) })
	sorted := make(History, len(all))
	for to, from := range indexes {
		sorted[to] = all[from]
	}
	return sorted
}

// after returns the rank of a backup without a number that is known to follow another.
func (a rank) after(parent rank) rank {
	switch {
	case a.compare(parent) > 0:
		return a
	case parent.slot%2 == 1:
		return rank{slot: parent.slot + 1, time: a.time}
	}
	return rank{slot: parent.slot, time: parent.time, depth: parent.depth + 1}
}

// firstAfter returns the index of the first backup whose record has seen a backup without a number, or else the length.
func (h History) firstAfter(unnumbered Backup) int {
	for i, b := range h {
		for _, r := range b.Records {
			if slices.ContainsFunc(r.Unnumbered, func(s Span) bool { return s.covers(unnumbered.Time) }) {
				return i
			}
		}
	}
	return len(h)
}

// unnumbered returns the spans for a new record. Backups that a wrong clock has dated ahead get a span of their own,
// so that it does not cover those that a fallback makes before that date.
func (h History) unnumbered(now time.Time) (spans []Span) {
	var past, ahead []int64
	for _, b := range h {
		switch {
		case b.Number != 0:
		case b.Time.After(now):
			ahead = append(ahead, b.Time.Unix())
		default:
			past = append(past, b.Time.Unix())
		}
	}
	for _, times := range [][]int64{past, ahead} {
		if len(times) > 0 {
			spans = append(spans, Span{slices.Min(times), slices.Max(times)})
		}
	}
	return spans
}
