package delta

import (
	"bytes"
	"encoding/binary"

	"github.com/corebox-os/corebox/pkg/update/payload/internal/arith"
	"github.com/corebox-os/corebox/pkg/update/payload/internal/match"
)

// A copy is corrected in blocks, each in one mode.
const (
	modeRest = iota // unchanged to the end of the copy
	modeRun         // unchanged for a number of blocks
	modeData        // aligned 32-bit words, any of which may be an address or offset
	modeCode        // bytes, among them the 32-bit displacements of x86-64 instructions

	blockSize = 512
	minRun    = 4  // blocks
	maxSpan   = 32 // bytes of code that share one "changed" flag
)

// A model codes the difference between a copy's source and target, in either direction.
type model struct {
	coder arith.Coder
	moves moves
	learned
	src, dst []byte
	copy     match.Copy
}

// learned is what a model has seen since the start of the patch.
type learned struct {
	references
	modes, spans, changes uint32 // recent decisions, the last in the lowest bits
	byteDelta             byte
}

func (m *model) reset(copies []match.Copy) {
	m.learned = learned{}
	m.moves.reset(copies)
}

// correct codes dst given src. To decode, dst must start out equal to src.
func (m *model) correct(c match.Copy, src, dst []byte) {
	m.copy, m.src, m.dst = c, src, dst
	for at := 0; at < len(src); {
		var mode, run uint32
		if !m.coder.Decoding() {
			mode, run = m.choose(at)
		}
		state := m.modes&3<<1 | uint32(min(at, 1))
		mode = m.coder.Bits(kindMode, mode, 2, arith.Context{
			A: state,
			B: m.modes & 0xfff,
			C: state<<8 | magnitude(uint32(len(src)-at)),
			D: state,
		})
		m.modes = m.modes<<2 | mode
		switch end := min(at+blockSize, len(src)); mode {
		case modeRest:
			return
		case modeRun:
			at += (minRun + int(m.coder.Uint(kindRun, run-minRun, arith.Context{}))) * blockSize
		case modeData:
			at = m.data(at, end)
		case modeCode:
			at = m.code(at, end)
		}
	}
}

// choose picks the mode of the block at at. The decoder does not depend on how.
func (m *model) choose(at int) (mode, run uint32) {
	same := match.CommonPrefix(m.src[at:], m.dst[at:])
	if at+same == len(m.src) {
		return modeRest, 0
	}
	if same >= minRun*blockSize {
		return modeRun, uint32(same / blockSize)
	}
	// Data has small aligned words, which change from their lowest byte up.
	vote, end := 0, min(at+blockSize, len(m.src))
	for i := at + -(m.copy.From+at)&3; i+4 <= end; i += 4 {
		was := word(m.src, i)
		if magnitude(was) <= maxReference {
			vote++
		} else {
			vote--
		}
		if change := was ^ word(m.dst, i); change&0xff != 0 {
			vote += 2
		} else if change != 0 {
			vote -= 2
		}
	}
	if m.modes&3 == modeData {
		vote += (end - at) / 12
	}
	if vote > (end-at)/12 {
		return modeData, 0
	}
	return modeCode, 0
}

// data codes words up to end or just past it, and returns where it stopped.
func (m *model) data(at, end int) int {
	aligned := min(at+-(m.copy.From+at)&3, end)
	m.span(at, aligned)
	for at = aligned; at < end; at += 4 {
		if at+4 > len(m.src) {
			m.span(at, len(m.src))
			return len(m.src)
		}
		m.store(at, m.absolute(at))
	}
	return at
}

// code codes instructions up to end or just past it, and returns where it stopped.
func (m *model) code(at, end int) int {
	for at < end {
		start, limit := at, min(at+maxSpan, len(m.src))
		for at < limit && !isDisplacement(m.src, at) {
			at++
		}
		m.span(start, at)
		if at < limit {
			m.store(at, m.relative(at))
			at += 4
		}
	}
	return at
}

// isDisplacement guesses whether the operand of a CALL, JMP or Jcc, or a RIP-relative
// address, starts at at. A wrong guess only costs bits.
func isDisplacement(b []byte, at int) bool {
	if at < 2 || at+4 > len(b) {
		return false
	}
	op := b[at-1]
	callOrJump, ripRelative := op&0xfe == 0xe8, op&0xc7 == 0x05
	conditionalJump := op&0xf0 == 0x80 && b[at-2] == 0x0f
	hasDisplacement := callOrJump || ripRelative || conditionalJump
	return hasDisplacement && b[at+3]+8 < 16
}

// span codes bytes that are not expected to change.
func (m *model) span(at, end int) {
	if at == end {
		return
	}
	changed := !m.coder.Decoding() && !bytes.Equal(m.src[at:end], m.dst[at:end])
	changed = m.coder.Bit(kindSpan, changed, arith.Context{
		A: magnitude(m.spans & -m.spans),
		B: m.spans&7<<8 | uint32(end-at),
		C: before(m.src, end),
		D: m.spans&0xff<<8 | m.misses&3<<1 | uint32(min(at, 1)),
	})
	m.spans = push(m.spans, changed)
	if !changed {
		return
	}
	for found := uint32(0); at < end; at++ {
		was, prefix := uint32(m.src[at]), before(m.dst, at)
		changed := m.coder.Bit(kindByteChanged, m.src[at] != m.dst[at], arith.Context{
			A: m.changes&0xff<<8 | uint32(min(end-at, 7))<<1 | found,
			B: prefix>>16<<1 | m.changes&1,
			C: prefix>>8<<8 | was,
			D: prefix>>24<<8 | was,
		})
		m.changes = push(m.changes, changed)
		if !changed {
			continue
		}
		is := byte(m.coder.Bits(kindByte, uint32(m.dst[at]), 8, arith.Context{
			A: uint32(m.src[at] + m.byteDelta),
			B: prefix >> 24,
			C: prefix>>16<<8 | was,
			D: was,
		}))
		if m.coder.Decoding() {
			m.dst[at] = is
		}
		m.byteDelta, found = is-m.src[at], 1
	}
}

func (m *model) store(at int, v uint32) {
	if m.coder.Decoding() {
		binary.LittleEndian.PutUint32(m.dst[at:], v)
	}
}

func word(b []byte, at int) uint32 { return binary.LittleEndian.Uint32(b[at:]) }

// before returns the word that ends at at, or 0 if it is not inside b.
func before(b []byte, at int) uint32 {
	if at < 4 || at > len(b) {
		return 0
	}
	return word(b, at-4)
}

func push(history uint32, bit bool) uint32 {
	if bit {
		return history<<1 | 1
	}
	return history << 1
}
