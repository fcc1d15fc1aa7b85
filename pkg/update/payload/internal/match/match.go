// Package match aligns a new image with an old one. As in bsdiff, a match may be
// approximate: recompiled code is the old code with other addresses in it.
//
// The search is a beam over alignments that advances four bytes at a time and keeps the
// cheapest path by an estimate in bits. Only payload creation runs it, so it can change
// without changing the format.
package match

import (
	"context"
	"math/bits"
	"slices"
)

// A Copy says that Len bytes of the target at To resemble those of the source at From.
type Copy struct{ To, From, Len int }

// Estimated costs in bits.
const (
	switchCost  = 40 // to begin a Copy
	literalCost = 13 // of a word outside any Copy
	repeatCost  = 2  // of a word that differs by a recently seen amount
	changeCost  = 5  // of any other word that differs, plus byteCost for each byte
	byteCost    = 4
)

const (
	beamWidth   = 6
	sampling    = 3   // the indexes hold every third byte or word
	lookBack    = 32  // words over which a new alignment is replayed
	lookAhead   = 64  // bytes by which candidates are ranked
	patience    = 48  // words for which a losing alignment is kept
	exactRun    = 128 // equal bytes that end the search for a better alignment
	homeRun     = 384 // bytes after which an alignment becomes the centre of lookups
	searchLevel = 40  // recent cost at which lookups begin
	noSource    = 1 << 40
)

// A segment is the last piece of a path: from start on, dst[i] comes from src[i+offset].
type segment struct {
	start, offset int // offset is noSource for literal bytes
	before        *segment
}

type path struct {
	segment
	cost   int
	shared *segment // a copy of segment on the heap, once it has led
}

// A track is the cheapest path that ends in one alignment.
type track struct {
	path
	losing int
	deltas [64]uint32
}

type matcher struct {
	src, dst       []byte
	content, slope *index
	tracks         []track        // the first is the literal one
	leaders        [lookBack]path // the cheapest path up to each recent word
	floor          int            // leaders are valid from here on
	home, homeEnd  int            // offset and source position of the last long match
}

// Find returns copies in ascending order of To that do not overlap in dst. The source
// must be smaller than 4 GiB. The result depends only on src and dst.
func Find(ctx context.Context, src, dst []byte) ([]Copy, error) {
	if len(src) == 0 {
		return nil, nil
	}
	same, changed := sameBlocks(src, dst)
	m := &matcher{src: src, dst: dst, content: newIndex(src, changed, sampling, contentKey), slope: newIndex(src, changed, 4*sampling, slopeKey)}
	start := segment{offset: noSource}
	m.tracks = []track{{path: path{segment: start, shared: &start}}}
	m.leaders[0] = m.tracks[0].path
	at, recent := 0, 0
	for at+4 <= len(dst) {
		if at%blockSize == 0 {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			if from := same[at/blockSize]; from >= 0 {
				m.consider(at, from-at)
			}
		}
		before := m.leader(at).cost
		best := m.advance(at)
		at += 4
		spent := best.cost - before
		recent = max(0, recent*7/8+spent)
		switch {
		case spent == 0:
			at = m.skipEqual(at, best)
		case spent > repeatCost && recent >= searchLevel:
			// Deep inside new data, which may be compressed, look only now and then.
			if best.offset != noSource || at-best.start < 2048 || at%128 == 0 {
				m.search(at)
				recent = searchLevel / 2
			}
		}
		if l := m.leader(at); l.offset != noSource && at-l.start >= homeRun {
			m.home, m.homeEnd = l.offset, at+l.offset
		}
	}
	return m.copies(m.leader(at).shared, at), nil
}

func (m *matcher) leader(at int) *path { return &m.leaders[at>>2&(lookBack-1)] }

// advance extends all tracks by the word at at and returns the cheapest.
func (m *matcher) advance(at int) *track {
	best := &m.tracks[0]
	for i := 0; i < len(m.tracks); i++ {
		t := &m.tracks[i]
		if last := len(m.tracks) - 1; i > 0 && t.losing > patience {
			*t, m.tracks = m.tracks[last], m.tracks[:last]
			i--
			continue
		}
		m.extend(t, at)
		if t.cost < best.cost {
			best = t
		}
	}
	if best.shared == nil {
		best.shared = new(best.segment)
	}
	best.losing = 0
	*m.leader(at + 4) = best.path
	return best
}

// extend adds one word to a track, which first branches off the leader if that is cheaper.
func (m *matcher) extend(t *track, at int) {
	leader, entry := m.leader(at), switchCost
	if t.offset == noSource {
		entry = switchCost / 4
	}
	if leader.cost+entry < t.cost {
		t.path = path{segment: segment{at, t.offset, leader.shared}, cost: leader.cost + entry}
	}
	t.losing++
	switch from, w := at+t.offset, word(m.dst, at); {
	case t.offset == noSource && w == 0:
		t.cost += literalCost / 4
	case t.offset == noSource:
		t.cost += literalCost
	case from < 0 || from+4 > len(m.src):
		t.cost += 4 * switchCost // never the leader, and restarted at the next word
	default:
		t.cost += wordCost(word(m.src, from), w, &t.deltas)
	}
}

func wordCost(was, is uint32, deltas *[64]uint32) int {
	if was == is {
		return 0
	}
	seen := &deltas[(is-was)*0x9e3779b1>>26]
	if *seen == is-was {
		return repeatCost
	}
	*seen = is - was
	x := was ^ is
	return changeCost + byteCost*bits.OnesCount32((x&0x7f7f7f7f+0x7f7f7f7f|x)&0x80808080)
}

// skipEqual jumps over a long run in which the leader is exact.
func (m *matcher) skipEqual(at int, best *track) int {
	if at%32 != 0 || best.offset == noSource {
		return at
	}
	n := CommonPrefix(m.dst[at:], m.src[at+best.offset:]) &^ 3
	if n < exactRun {
		return at
	}
	// Stop at the last block boundary, where an equal block may take over.
	if boundary := (at + n) &^ (blockSize - 1); boundary > at {
		n = boundary - at
	}
	m.floor = at + n
	*m.leader(m.floor) = best.path
	m.tracks[0].cost = noSource
	m.tracks = append(m.tracks[:1], *best)
	return m.floor
}

// search adds the most promising alignment for the bytes at at.
func (m *matcher) search(at int) {
	if at+lookAhead > len(m.dst) {
		return
	}
	best, bestCost := noSource, lookAhead/4*(literalCost+5)
	rank := func(x *index, keyAt int) {
		key := x.key(m.dst[keyAt:])
		for _, position := range x.lookup(m.dst[keyAt:], m.homeEnd) {
			from := int(position) - (keyAt - at)
			if x.key(m.src[position:]) != key || from < 0 || from+lookAhead > len(m.src) || m.tracked(from-at) {
				continue
			}
			var deltas [64]uint32
			cost := 2 * bits.Len(uint(max(from-m.homeEnd, m.homeEnd-from)))
			for i := 0; i < lookAhead && cost < bestCost; i += 4 {
				cost += wordCost(word(m.src, from+i), word(m.dst, at+i), &deltas)
			}
			if cost < bestCost {
				best, bestCost = from-at, cost
			}
		}
	}
	for i := range sampling {
		rank(m.content, at+i)
		rank(m.slope, at+4*i)
	}
	m.consider(at, m.home)
	m.consider(at, best)
}

func (m *matcher) tracked(offset int) bool {
	for i := range m.tracks {
		if m.tracks[i].offset == offset {
			return true
		}
	}
	return false
}

// consider adds an alignment to the beam as if it had been there for the last few words.
func (m *matcher) consider(at, offset int) {
	if m.tracked(offset) {
		return
	}
	t := track{path: path{segment: segment{offset: offset}, cost: noSource}}
	for i := max(m.floor, at-4*(lookBack-1)); i < at; i += 4 {
		m.extend(&t, i)
	}
	t.losing = 0
	if from := at + offset; from < 0 || from+4 > len(m.src) {
		return
	}
	if len(m.tracks) < beamWidth {
		m.tracks = append(m.tracks, t)
		return
	}
	worst := &m.tracks[1]
	for i := 2; i < beamWidth; i++ {
		if other := &m.tracks[i]; other.cost+other.losing > worst.cost+worst.losing {
			worst = other
		}
	}
	*worst = t
}

// copies turns a path into copies and moves their ends from word to byte boundaries.
func (m *matcher) copies(last *segment, end int) []Copy {
	var copies []Copy
	for s := last; s.before != nil; s = s.before {
		start := m.boundary(s, end)
		// The clipping keeps every Copy inside the source whatever the costs are.
		if lo, hi := max(start, -s.offset), min(end, len(m.src)-s.offset); lo < hi {
			copies = append(copies, Copy{To: lo, From: lo + s.offset, Len: hi - lo})
		}
		end = start
	}
	slices.Reverse(copies)
	return copies
}

// boundary returns the best position near s.start to change over to s.
func (m *matcher) boundary(s *segment, end int) int {
	cost := func(at, offset int) int {
		if offset == noSource {
			return 1
		}
		if from := at + offset; from >= 0 && from < len(m.src) && m.src[from] == m.dst[at] {
			return 0
		}
		return 2
	}
	first := min(max(s.before.start, s.start-3), end)
	best, sum, least := first, 0, 0
	for at := first; at < min(s.start+3, end); at++ {
		sum += cost(at, s.before.offset) - cost(at, s.offset)
		winsTie := sum == least && at < s.start
		if sum < least || winsTie {
			best, least = at+1, sum
		}
	}
	return best
}
