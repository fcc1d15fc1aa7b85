package posixre

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// manyPatterns is the number of patterns from which a trie is faster than one expression.
const manyPatterns = 8

// A list matches many patterns, as `grep -f` has them: the simple ones in a trie, and the
// others in one expression.
type list struct {
	patterns []string
	flags    Flags
	simple   *trie
	others   []int   // indexes into patterns
	rest     *Regexp // of the others; nil without any
}

func compileList(patterns []string, flags Flags) (*Regexp, error) {
	l := &list{patterns: patterns, flags: flags, simple: newTrie(flags)}
	for i, pattern := range patterns {
		if p, ok := parseSimple(pattern, flags); ok {
			l.simple.add(i, p)
		} else {
			l.others = append(l.others, i)
		}
	}
	if len(l.others) == 0 {
		return &Regexp{list: l}, nil
	}
	rest, err := l.compile(l.others)
	if err != nil || len(l.others) == len(patterns) {
		return rest, err
	}
	l.rest = rest
	return &Regexp{list: l, groups: rest.groups}, nil
}

func (l *list) compile(indexes []int) (*Regexp, error) {
	patterns := make([]string, len(indexes))
	for i, index := range indexes {
		patterns[i] = l.patterns[index]
	}
	return compileAlternatives(patterns, l.flags)
}

func (l *list) match(text []byte) bool {
	found := false
	l.simple.search(text, func(hit) bool {
		found = true
		return false
	})
	if found || l.rest == nil {
		return found
	}
	return l.rest.Match(text)
}

func (l *list) findAll(text []byte, n int) [][]int {
	if l.rest != nil && l.rest.Match(text) {
		return l.findMixed(text, n)
	}
	var found [][]int
	l.simple.search(text, func(h hit) bool {
		if len(found) > 0 {
			last := found[len(found)-1]
			if h.start == last[0] {
				last[1] = max(last[1], h.end)
			}
			if h.start < last[1] {
				return true
			}
		}
		if len(found) == n {
			return false
		}
		found = append(found, l.withoutGroups(h))
		return true
	})
	return found
}

func (l *list) withoutGroups(h hit) []int {
	match := []int{h.start, h.end}
	if l.rest != nil {
		match = append(match, slices.Repeat([]int{-1, -1}, l.rest.groups)...)
	}
	return match
}

// findMixed decides between overlapping matches of both kinds, with one expression of only
// those patterns that can match this text.
func (l *list) findMixed(text []byte, n int) [][]int {
	var present []int
	l.simple.search(text, func(h hit) bool {
		present = append(present, h.pattern)
		return true
	})
	if len(present) == 0 {
		return l.rest.FindAll(text, n)
	}
	present = append(present, l.others...)
	slices.Sort(present)
	re, err := l.compile(slices.Compact(present))
	if err != nil { // too large for package regexp
		return l.rest.FindAll(text, n)
	}
	return re.FindAll(text, n)
}

// A symbol is a byte of a simple pattern, or anyCharacter.
type symbol int16

const anyCharacter symbol = -1

// A simplePattern is a text that may have anchors and, after its first character, full stops.
// Lists of addresses and host names are like that.
type simplePattern struct {
	symbols        []symbol
	atStart, atEnd bool
}

func parseSimple(pattern string, flags Flags) (p simplePattern, ok bool) {
	foldsUnicode := flags&FoldCase != 0 && strings.ContainsFunc(pattern, func(r rune) bool { return r >= utf8.RuneSelf })
	if foldsUnicode || !utf8.ValidString(pattern) {
		return p, false
	}
	p.atStart, p.atEnd = flags&Line != 0, flags&Line != 0
	for i := 0; i < len(pattern); i++ {
		c, isLast := pattern[i], i == len(pattern)-1
		switch {
		case flags&Fixed != 0:
			p.symbols = append(p.symbols, symbol(c))
		case c == '^' && i == 0:
			p.atStart = true
		case c == '$' && isLast:
			p.atEnd = true
		case c == '.':
			p.symbols = append(p.symbols, anyCharacter)
		case c == '\\' && !isLast && strings.IndexByte(`.-/\*[]^$`, pattern[i+1]) >= 0:
			i++
			p.symbols = append(p.symbols, symbol(pattern[i]))
		case strings.IndexByte(`\*[^$`, c) >= 0, flags&Extended != 0 && strings.IndexByte("+?|(){", c) >= 0:
			return p, false
		default:
			p.symbols = append(p.symbols, symbol(c))
		}
	}
	return p, len(p.symbols) > 0 && p.symbols[0] != anyCharacter
}
