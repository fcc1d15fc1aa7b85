package posixre

import (
	"bytes"
	"regexp/syntax"
	"slices"
	"unicode/utf8"
	"unsafe"
)

// Bytes returns a string as a text to search, without a copy. The result must not be changed.
func Bytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// Match tells whether text holds a match.
func (re *Regexp) Match(text []byte) bool {
	switch {
	case re.list != nil:
		return re.list.match(text)
	case !bytes.Contains(text, re.literal):
		return false
	case re.plain:
		return true
	}
	re.mu.Lock()
	defer re.mu.Unlock()
	if re.exact != nil {
		match, _ := re.find(text, 0)
		return match != nil
	}
	return re.forward().forward(text, 0, goal{isSearch: true, takesAny: true}) >= 0
}

// maxBacktrack bounds the states that the matcher may need to find groups. Package regexp is slower, but needs little memory.
const maxBacktrack = 1 << 20

// FindAll returns the first n matches that do not overlap, or all when n is negative.
// Each is the start and the end of the match and then of its groups, -1 where a group
// took no part. An empty match right behind another does not count.
func (re *Regexp) FindAll(text []byte, n int) [][]int { return re.collect(text, n, true) }

// Spans is a faster FindAll for callers that need only the start and the end of each match.
func (re *Regexp) Spans(text []byte, n int) [][]int { return re.collect(text, n, false) }

func (re *Regexp) collect(text []byte, n int, wantsGroups bool) [][]int {
	var few [64]int
	numbers, size := re.AppendAll(few[:0], text, n, wantsGroups)
	if len(numbers) == 0 {
		return nil
	}
	return slices.AppendSeq(make([][]int, 0, len(numbers)/size), slices.Chunk(slices.Clone(numbers), size))
}

// AppendAll appends the matches of FindAll or of Spans to a list, and so needs no memory of its own. Each has size numbers.
func (re *Regexp) AppendAll(numbers []int, text []byte, n int, wantsGroups bool) (_ []int, size int) {
	needsGroups := wantsGroups && re.groups > 0 && re.exact == nil
	var found [][]int
	switch {
	case re.list != nil:
		found = re.list.findAll(text, n)
	case !needsGroups || re.edges || len(text)*len(re.program().Inst) <= maxBacktrack:
		return re.search(numbers, text, n, needsGroups)
	case re.Match(text):
		found = re.withGroups().FindAllSubmatchIndex(text, n)
	}
	for _, match := range found {
		numbers, size = append(numbers, match...), len(match)
	}
	return numbers, size
}

func (re *Regexp) search(numbers []int, text []byte, n int, needsGroups bool) (_ []int, size int) {
	if !bytes.Contains(text, re.literal) {
		return numbers, 0
	}
	re.mu.Lock()
	defer re.mu.Unlock()
	for pos, end, count, looseEnd := 0, -1, 0, 0; pos <= len(text) && count != n; {
		var match []int
		if pos < looseEnd { // the DFA would read up to there again for each match
			match = re.findExact(text, pos)
		} else {
			match, looseEnd = re.find(text, pos)
		}
		if match == nil {
			break
		}
		if needsGroups {
			match = re.groupsOf(text, match[0], match[1])
		}
		isEmpty := match[0] == match[1]
		if !isEmpty || match[0] != end {
			numbers = append(append(numbers, match[0], match[1]), match[2:]...)
			count, size = count+1, len(match)
		}
		pos, end = match[1], match[1]
		if isEmpty {
			pos += width(text, pos)
		}
	}
	return numbers, size
}

// find returns the first match from pos on, which is valid until the next call. It has groups only if the pattern has markers.
// For such a pattern, looseEnd is where the match of loose ends, which may be far longer. Otherwise it is 0.
func (re *Regexp) find(text []byte, pos int) (match []int, looseEnd int) {
	m := &re.matcher
	if re.plain {
		at := bytes.Index(text[pos:], re.literal)
		if at < 0 {
			return nil, 0
		}
		m.best = append(m.best[:0], pos+at, pos+at+len(re.literal))
		return m.best, 0
	}
	start, end := re.findLoose(text, pos)
	// No match starts within a word, so the DFA can go on after a word that holds the whole loose match.
	for re.words && start < end && re.flags.isWord(charBefore(text, start)) {
		pos = start
		for pos < len(text) && re.flags.isWord(charAt(text, pos)) {
			pos += width(text, pos)
		}
		if pos < end {
			break
		}
		start, end = re.findLoose(text, pos)
	}
	if end < 0 {
		return nil, 0
	}
	isWholeWord := re.words && !re.flags.isWord(charBefore(text, start)) && !re.flags.isWord(charAt(text, end))
	if re.exact == nil || isWholeWord {
		m.best = append(m.best[:0], start+re.dropped, end)
		return m.best, 0
	}
	return re.findExact(text, start), end
}

// findExact returns the first match of a pattern with markers from start on.
func (re *Regexp) findExact(text []byte, start int) []int {
	m := &re.matcher
	m.reset(re, re.exact, text, start)
	for ; start <= len(text); start += width(text, start) {
		if len(re.behind) > 0 {
			from := max(start-len(re.behind), 0)
			at := bytes.Index(text[from:], re.behind)
			if at < 0 {
				return nil
			}
			start = from + at + len(re.behind)
		}
		if m.at(start) {
			return m.best
		}
		if re.exact.StartCond()&syntax.EmptyBeginText != 0 {
			break
		}
	}
	return nil
}

// findLoose returns the first match of loose from pos on, or -1 twice.
func (re *Regexp) findLoose(text []byte, pos int) (start, end int) {
	d := re.forward()
	if len(d.prefix) > 0 { // a match at the first candidate needs no search for its start
		at := bytes.Index(text[pos:], d.prefix)
		if at < 0 {
			return -1, -1
		}
		pos += at
		end = d.forward(text, pos, goal{})
		if end >= 0 {
			return pos, end
		}
	}
	end = d.forward(text, pos, goal{isSearch: true})
	if end < 0 {
		return -1, -1
	}
	return re.backward().backward(text, end, pos), end
}

// groupsOf adds the groups to a match of a pattern without markers.
func (re *Regexp) groupsOf(text []byte, start, end int) []int {
	m := &re.matcher
	m.reset(re, re.program(), text, start)
	m.mustEnd, m.end = true, end
	m.at(start)
	return m.best
}

func (re *Regexp) forward() *dfa {
	if re.ends == nil {
		re.ends = newDFA(re.loose, re.flags, re.flags&Perl != 0)
	}
	return re.ends
}

func (re *Regexp) backward() *dfa {
	if re.starts == nil {
		re.starts = newDFA(reversed(re.loose), re.flags, false)
	}
	return re.starts
}

// width is the size of the character at pos, and 1 at the end.
func width(text []byte, pos int) int {
	_, size := utf8.DecodeRune(text[pos:])
	return max(size, 1)
}
