package delta

import (
	"cmp"
	"slices"
	"sort"

	"github.com/corebox-os/corebox/pkg/update/payload/internal/arith"
	"github.com/corebox-os/corebox/pkg/update/payload/internal/match"
)

// Most differences between two builds are references to things that have moved. Things
// move together with their neighbours, so a reference is predicted by how earlier
// references to the same or a nearby address changed.

const (
	maxReference = 28 // bits
	memoryBits   = 20
	codeSpace    = 1 << 16 // the space of keys for displacements, above those of data fields
)

// A memo is the last change seen for a key, which tag identifies.
type memo struct{ tag, change uint32 }

type references struct {
	exact, near [1 << memoryBits]memo
	recent      [8]uint32 // changes of the last data words
	shape       uint32    // size classes of the last data words, which identify a struct's field
	moved       uint32    // which of the last data words changed
	misses      uint32    // which of the last first guesses were wrong
	winners     uint32    // indexes of the last right guesses
}

// guesses are possible changes of one reference, the most trusted first.
type guesses struct {
	change [8]uint32
	known  uint32 // bit i: change[i] is valid
	memos  [8]*memo
	tags   [8]uint32
}

func (g *guesses) set(i int, change uint32) { g.change[i], g.known = change, g.known|1<<i }

// recall makes guess i the change that was last seen for key in a space of keys.
func (g *guesses) recall(i int, table *[1 << memoryBits]memo, space, key uint32) {
	// Consecutive keys share a cache line.
	hash := (uint64(space<<3|uint32(i))<<32 | uint64(key>>3)) * 0x9e3779b97f4a7c15
	e, tag := &table[uint32(hash>>(64-memoryBits))^key&7], uint32(hash>>12)|1
	g.memos[i], g.tags[i] = e, tag
	if e.tag == tag {
		g.set(i, e.change)
	}
}

// absolute codes the data word at at and returns it.
func (m *model) absolute(at int) uint32 {
	was := word(m.src, at)
	change, size := word(m.dst, at)-was, magnitude(was)
	next := (magnitude(before(m.src, at+8)) + 7) / 9
	field := m.shape&0xff<<2 | next&3
	// Small numbers and hashes mostly stay as they are, and take a shorter way.
	mostlyConstant := size <= 7 || size > maxReference
	if mostlyConstant && !m.coder.Bit(kindConstant, change != 0, arith.Context{
		A: size<<16 | m.moved&0x3f<<2 | min(m.misses&0xff, 1),
		B: m.shape<<8 | size,
		C: was<<10 | field,
		D: m.moved&0xfff<<8 | size,
	}) {
		change = 0
	} else {
		var g guesses
		g.recall(0, &m.exact, 0, was)
		g.recall(1, &m.near, 0, was>>6)
		g.recall(2, &m.near, 0, was>>10)
		g.recall(3, &m.near, field, was>>14)
		g.recall(4, &m.near, field, size)
		g.set(5, m.similar(at, was))
		g.recall(6, &m.near, 0, was>>15)
		g.set(7, 0)
		change = m.reference(inData, &g, change, field<<6|size, m.moved&0xff)
	}
	m.recent[at>>2&7] = change
	m.shape, m.moved = m.shape<<2|(size+7)/9&3, push(m.moved, change != 0)
	return was + change
}

// similar returns the change of the recent word whose value was closest to was.
func (m *model) similar(at int, was uint32) (change uint32) {
	least := ^uint32(0)
	for i := at - 4; i >= max(0, at-4*len(m.recent)); i -= 4 {
		if d := word(m.src, i) - was; min(d, -d) < least {
			least, change = min(d, -d), m.recent[i>>2&7]
		}
	}
	return change
}

// relative codes the displacement at at and returns it. What is predicted is how far its
// target has moved, which is the same for every instruction that refers to it.
func (m *model) relative(at int) uint32 {
	was, own := word(m.src, at), uint32(m.copy.To-m.copy.From)
	target := uint32(m.copy.From+at+4) + was
	opcode := uint32(m.src[at-1])
	if opcode < 0xe8 {
		opcode = uint32(m.src[at-2])
	}
	var g guesses
	g.set(7, own)
	inside := target-uint32(m.copy.From) < uint32(m.copy.Len)
	if inside {
		g.set(0, own)
	} else {
		g.recall(0, &m.exact, codeSpace, target)
		g.set(1, m.moves.at(target))
		g.recall(2, &m.near, codeSpace, target>>6)
		g.recall(3, &m.near, codeSpace, target>>10)
		g.recall(4, &m.near, codeSpace, target>>15)
		g.recall(5, &m.near, opcode, target>>20)
	}
	return was - own + m.reference(inCode, &g, word(m.dst, at)-was+own, opcode<<6|magnitude(was), m.spans&3)
}

// reference codes a change and remembers it. The site and history are contexts.
func (m *model) reference(pair arith.Kind, g *guesses, change, site, history uint32) uint32 {
	change, winner, first := m.pick(pair, g, change, site, history)
	m.misses, m.winners = push(m.misses, !first), m.winners<<4|winner
	for i, e := range &g.memos {
		if e != nil {
			*e = memo{g.tags[i], change}
		}
	}
	return change
}

// pick rejects distinct guesses until one is right. If none is, it codes the difference
// from the closest.
func (m *model) pick(pair arith.Kind, g *guesses, change, site, history uint32) (_, winner uint32, first bool) {
	kind, open := kindFirstGuess, g.known
	for i, guess := range &g.change {
		if open>>i&1 == 0 {
			continue
		}
		var votes uint32
		for j := len(g.change) - 1; j >= 0; j-- {
			votes = push(votes, g.change[j] == guess)
		}
		votes &= open
		if !m.coder.Bit(kind+pair, change != guess, arith.Context{
			A: votes<<16 | open<<8 | g.known&7<<2 | m.misses&1<<1 | min(m.misses&0xfe, 1),
			B: site<<8 | votes,
			C: m.winners&0xfff<<16 | history<<8 | votes,
			D: guess*0x2545f491 + site,
		}) {
			return guess, uint32(i), kind == kindFirstGuess
		}
		kind, open = kindLaterGuess, open&^votes
	}
	i := m.coder.Bits(kindClosest+pair, closest(g.change[:], change), 3, arith.Context{A: g.known, B: site, C: m.winners & 0xfff, D: g.known})
	residual := m.coder.Int(kindResidual+pair, int32(change-g.change[i]), arith.Context{A: i, B: site, C: g.change[i], D: m.winners & 0xf})
	return g.change[i] + uint32(residual), 8 + i, false
}

// moves maps source offsets to how far a patch's copies move them.
type moves []move

type move struct{ from, end, by uint32 }

func (ms *moves) reset(copies []match.Copy) {
	all := slices.Grow((*ms)[:0], len(copies))
	for _, c := range copies {
		all = append(all, move{uint32(c.From), uint32(c.From + c.Len), uint32(c.To - c.From)})
	}
	slices.SortFunc(all, func(a, b move) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(b.end, a.end), cmp.Compare(a.by, b.by))
	})
	// A copy from inside a longer one is a duplicate, not a move.
	*ms = all[:0]
	var end uint32
	for _, next := range all {
		if next.end > end {
			*ms, end = append(*ms, next), next.end
		}
	}
}

func (ms moves) at(offset uint32) uint32 {
	if i := sort.Search(len(ms), func(i int) bool { return ms[i].from > offset }); i > 0 {
		return ms[i-1].by
	}
	return 0
}
