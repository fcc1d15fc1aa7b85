package posixre

import (
	"bytes"
	"unicode/utf8"
)

// A trie holds many simple patterns, and finds them in a time that does not grow with their
// number. Package regexp would try each of them at each position.
type trie struct {
	nodes []trieNode // the root is first, so 0 also means no node
	first [256]int32 // the root's edges
	flags Flags
}

type trieNode struct {
	labels []byte
	next   []int32 // for each label
	dot    int32   // follows any character
	ends   []ending
}

// An ending is a pattern that ends at a node.
type ending struct {
	pattern        int
	atStart, atEnd bool
}

func newTrie(flags Flags) *trie {
	return &trie{nodes: make([]trieNode, 1), flags: flags}
}

func (t *trie) add(index int, p simplePattern) {
	at := int32(0)
	for _, symbol := range p.symbols {
		at = t.extend(at, symbol)
	}
	t.nodes[at].ends = append(t.nodes[at].ends, ending{pattern: index, atStart: p.atStart, atEnd: p.atEnd})
}

// extend returns the node that follows a symbol, and makes it if it is new.
func (t *trie) extend(at int32, symbol symbol) int32 {
	node, added := &t.nodes[at], int32(len(t.nodes))
	if symbol == anyCharacter {
		if node.dot != 0 {
			return node.dot
		}
		node.dot = added
	} else {
		label := t.folded(byte(symbol))
		if next := t.follow(at, label); next != 0 {
			return next
		}
		node.labels, node.next = append(node.labels, label), append(node.next, added)
		if at == 0 {
			t.first[label] = added
		}
	}
	t.nodes = append(t.nodes, trieNode{})
	return added
}

func (t *trie) folded(b byte) byte {
	if t.flags&FoldCase != 0 && b >= 'A' && b <= 'Z' {
		return b + 'a' - 'A'
	}
	return b
}

func (t *trie) follow(at int32, label byte) int32 {
	if at == 0 {
		return t.first[label]
	}
	node := &t.nodes[at]
	if i := bytes.IndexByte(node.labels, label); i >= 0 {
		return node.next[i]
	}
	return 0
}

// A hit is a match of one pattern.
type hit struct{ pattern, start, end int }

// search reports every match, overlapping ones too, ordered by start, until yield returns false.
func (t *trie) search(text []byte, yield func(hit) bool) {
	for start := range text {
		if t.first[t.folded(text[start])] == 0 {
			continue
		}
		insideWord := t.flags&Word != 0 && t.flags.isWord(charBefore(text, start))
		if !insideWord && !t.walk(0, text, start, start, yield) {
			return
		}
	}
}

// walk reports the matches from start that pass through a node at pos. It returns false when yield has.
func (t *trie) walk(at int32, text []byte, start, pos int, yield func(hit) bool) bool {
	for {
		node := &t.nodes[at]
		for _, e := range node.ends {
			if t.allows(e, text, start, pos) && !yield(hit{e.pattern, start, pos}) {
				return false
			}
		}
		if pos == len(text) {
			return true
		}
		if node.dot != 0 {
			_, size := utf8.DecodeRune(text[pos:])
			if !t.walk(node.dot, text, start, pos+size, yield) {
				return false
			}
		}
		at = t.follow(at, t.folded(text[pos]))
		if at == 0 {
			return true
		}
		pos++
	}
}

func (t *trie) allows(e ending, text []byte, start, end int) bool {
	switch {
	case e.atStart && start > 0:
		return false
	case end == len(text):
		return true
	case e.atEnd:
		return false
	}
	return t.flags&Word == 0 || !t.flags.isWord(charAt(text, end))
}
