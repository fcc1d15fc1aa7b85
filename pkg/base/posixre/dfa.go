package posixre

import (
	"encoding/binary"
	"regexp/syntax"
	"slices"
	"unicode/utf8"
)

const (
	rowSize   = 256  // transitions of a state, one for each byte
	maxStates = 8192 // a DFA with more forgets them all, so it takes at most 8 MiB

	// laterStart stands between the threads of a state that have started at different positions.
	laterStart = ^uint32(0)
)

// A dfa finds where the matches of a program end, with one look into a table for each byte. It makes a state when
// the text first leads there, so its work stays linear in the text, however many states the program could have.
// The method is that of Russ Cox, "Regular Expression Matching in the Wild".
type dfa struct {
	prog       *syntax.Prog
	flags      Flags
	takesFirst bool           // Perl's order of alternatives decides, and not the length
	assertions syntax.EmptyOp // all that the program has
	prefix     []byte         // every match begins with it

	states []state
	rows   map[string]row // by the state's key
	// table has the next row for an ASCII character, at the state's row plus that character. It has 0 where that is
	// not known, and the row's negative if the next state has matched or is dead.
	table    []row
	nonASCII map[transition]row
	starts   [8]row

	// These belong to one call of advance.
	visited []bool
	next    state
	key     []byte
}

// A row names a state by where its transitions begin in the table.
type row int32

type transition struct {
	from row
	char rune
}

// A state is a place between two characters.
type state struct {
	threads     []uint32 // instructions, those of the preferred matches first
	before      rune     // a character that the assertions treat like the one before, or -1
	isSearching bool     // a match may still start
	hasMatched  bool     // a match has ended before the last character

	knowsEnd, matchesAtEnd bool // of the text
}

func (s *state) isDead() bool { return len(s.threads) == 0 && !s.isSearching }

func newDFA(tree *syntax.Regexp, flags Flags, takesFirst bool) *dfa {
	prog, _ := syntax.Compile(tree.Simplify()) // it has no error to return
	d := &dfa{prog: prog, flags: flags, takesFirst: takesFirst, visited: make([]bool, len(prog.Inst))}
	for _, inst := range prog.Inst {
		if inst.Op == syntax.InstEmptyWidth {
			d.assertions |= syntax.EmptyOp(inst.Arg)
		}
	}
	prefix, _ := prog.Prefix()
	d.prefix = []byte(prefix)
	d.forget()
	return d
}

func (d *dfa) forget() {
	d.states = append(d.states[:0], state{}) // so that no state has the row 0
	d.table = append(d.table[:0], make([]row, rowSize)...)
	d.rows, d.nonASCII, d.starts = map[string]row{}, map[transition]row{}, [8]row{}
}

// A goal says which end of a match is wanted.
type goal struct {
	isSearch bool // the match may start later too, and the leftmost one counts
	takesAny bool // only whether there is a match counts
}

// forward returns where the match from pos ends, or -1.
func (d *dfa) forward(text []byte, pos int, g goal) int {
	before := ' '
	if d.assertions != 0 {
		before = charBefore(text, pos)
	}
	end, at := -1, d.start(before, g.isSearch)
	for {
		var next row
		at, next, pos = run(d.table, at, text, pos)
		if pos == len(text) {
			break
		}
		size := 1
		if next == 0 {
			var char rune
			char, size = utf8.DecodeRune(text[pos:])
			next = d.follow(at, char)
		}
		at = max(next, -next)
		s := &d.states[at/rowSize]
		if s.hasMatched {
			end = pos
		}
		if s.isDead() || s.hasMatched && g.takesAny {
			return end
		}
		pos += size
	}
	if d.matchesAtEnd(at) {
		return len(text)
	}
	return end
}

// run takes the transitions that need no attention, and returns the first one that does.
func run(table []row, at row, text []byte, pos int) (last, next row, stop int) {
	for pos < len(text) {
		transitions := (*[rowSize]row)(table[at:])
		// Most bytes leave the state as it is. The CPU can look at several of those at once.
		for next = transitions[text[pos]]; next == at; next = transitions[text[pos]] {
			pos++
			if pos == len(text) {
				return at, 0, pos
			}
		}
		if next <= 0 {
			break
		}
		at = next
		pos++
	}
	return at, next, pos
}

// backward is for a reversed program. It returns the first position from limit on where a match to pos starts, or -1.
func (d *dfa) backward(text []byte, pos, limit int) int {
	after := ' '
	if d.assertions != 0 {
		after = charAt(text, pos)
	}
	start, at := -1, d.start(after, false)
	for pos > 0 {
		next, size := d.table[at+row(text[pos-1])], 1
		if next == 0 {
			var char rune
			char, size = utf8.DecodeLastRune(text[:pos])
			next = d.follow(at, char)
		}
		at = max(next, -next)
		s := &d.states[at/rowSize]
		if s.hasMatched {
			start = pos
		}
		pos -= size
		if s.isDead() || pos < limit {
			return start
		}
	}
	if d.matchesAtEnd(at) {
		return 0
	}
	return start
}

func (d *dfa) start(before rune, isSearch bool) row {
	kind, like := d.kindOf(before)
	if isSearch {
		kind += len(d.starts) / 2
	}
	if d.starts[kind] == 0 {
		s := state{before: like, isSearching: isSearch && d.prog.StartCond()&syntax.EmptyBeginText == 0}
		if !s.isSearching {
			s.threads = []uint32{uint32(d.prog.Start)}
		}
		d.starts[kind] = d.intern(&s)
	}
	return d.starts[kind]
}

// kindOf numbers the characters that the program's assertions tell apart, and returns one character of that kind.
func (d *dfa) kindOf(char rune) (kind int, like rune) {
	switch {
	case char < 0 && d.assertions&(syntax.EmptyBeginText|syntax.EmptyBeginLine) != 0:
		return 1, -1
	case char == '\n' && d.assertions&syntax.EmptyBeginLine != 0:
		return 2, '\n'
	case d.assertions&wordAssertions != 0 && d.flags.isWord(char):
		return 3, 'a'
	}
	return 0, ' '
}

// follow returns a transition that the table lacks, in the table's form. Earlier rows may be invalid afterwards.
func (d *dfa) follow(from row, char rune) row {
	if next := d.nonASCII[transition{from, char}]; next != 0 {
		return next
	}
	d.advance(&d.states[from/rowSize], char)
	isFull := len(d.states) >= maxStates || len(d.nonASCII) >= 16*maxStates
	if isFull {
		d.forget()
	}
	next := d.intern(&d.next)
	if d.next.hasMatched || d.next.isDead() {
		next = -next
	}
	switch {
	case isFull:
	case char < utf8.RuneSelf:
		d.table[from+row(char)] = next
	default:
		d.nonASCII[transition{from, char}] = next
	}
	return next
}

func (d *dfa) matchesAtEnd(at row) bool {
	s := &d.states[at/rowSize]
	if !s.knowsEnd {
		d.advance(s, -1)
		s.knowsEnd, s.matchesAtEnd = true, d.next.hasMatched
	}
	return s.matchesAtEnd
}

// intern returns the row of a state, and stores a copy if it is new.
func (d *dfa) intern(s *state) row {
	d.key = append(d.key[:0], byte(s.before), bit(s.isSearching), bit(s.hasMatched))
	for _, pc := range s.threads {
		d.key = binary.LittleEndian.AppendUint32(d.key, pc)
	}
	if known, ok := d.rows[string(d.key)]; ok {
		return known
	}
	added := row(len(d.table))
	d.rows[string(d.key)] = added
	d.states = append(d.states, *s)
	d.states[added/rowSize].threads = slices.Clone(s.threads)
	d.table = append(d.table, make([]row, rowSize)...)
	return added
}

func bit(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// advance sets d.next to the state after a character. A match ends the threads that have started later.
func (d *dfa) advance(s *state, char rune) {
	_, like := d.kindOf(char)
	d.next = state{threads: d.next.threads[:0], before: like}
	clear(d.visited)
	context := d.flags.context(s.before, char)
	threads := s.threads
	if s.isSearching {
		threads = append(slices.Clip(threads), laterStart, uint32(d.prog.Start))
	}
	isLater := false
	for _, pc := range threads {
		if pc == laterStart && d.next.hasMatched {
			break
		}
		count := len(d.next.threads)
		if pc == laterStart {
			isLater = count > 0
			continue
		}
		d.expand(pc, context, char)
		if isLater && len(d.next.threads) > count {
			d.next.threads = slices.Insert(d.next.threads, count, laterStart)
			isLater = false
		}
	}
	d.next.isSearching = s.isSearching && !d.next.hasMatched
}

// expand follows a thread up to the instructions that take a character, and keeps those that take this one.
func (d *dfa) expand(pc uint32, context syntax.EmptyOp, char rune) {
	if d.visited[pc] || d.takesFirst && d.next.hasMatched {
		return
	}
	d.visited[pc] = true
	switch inst := &d.prog.Inst[pc]; inst.Op {
	case syntax.InstFail:
	case syntax.InstMatch:
		d.next.hasMatched = true
	case syntax.InstAlt, syntax.InstAltMatch:
		d.expand(inst.Out, context, char)
		d.expand(inst.Arg, context, char)
	case syntax.InstCapture, syntax.InstNop:
		d.expand(inst.Out, context, char)
	case syntax.InstEmptyWidth:
		if syntax.EmptyOp(inst.Arg)&^context == 0 {
			d.expand(inst.Out, context, char)
		}
	default:
		if char >= 0 && inst.MatchRune(char) {
			d.next.threads = append(d.next.threads, inst.Out)
		}
	}
}

// reversed returns an expression that matches the same texts from their end to their start.
func reversed(tree *syntax.Regexp) *syntax.Regexp {
	r := &syntax.Regexp{Op: tree.Op, Flags: tree.Flags, Rune: tree.Rune, Min: tree.Min, Max: tree.Max, Cap: tree.Cap}
	for _, sub := range slices.Backward(tree.Sub) {
		r.Sub = append(r.Sub, reversed(sub))
	}
	switch tree.Op {
	case syntax.OpLiteral:
		r.Rune = slices.Clone(tree.Rune)
		slices.Reverse(r.Rune)
	case syntax.OpBeginLine:
		r.Op = syntax.OpEndLine
	case syntax.OpEndLine:
		r.Op = syntax.OpBeginLine
	case syntax.OpBeginText:
		r.Op = syntax.OpEndText
	case syntax.OpEndText:
		r.Op = syntax.OpBeginText
	}
	return r
}

// charBefore returns -1 at the start of the text.
func charBefore(text []byte, pos int) rune {
	if pos == 0 {
		return -1
	}
	char, _ := utf8.DecodeLastRune(text[:pos])
	return char
}

// charAt returns -1 at the end of the text.
func charAt(text []byte, pos int) rune {
	if pos == len(text) {
		return -1
	}
	char, _ := utf8.DecodeRune(text[pos:])
	return char
}
