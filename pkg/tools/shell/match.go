package shell

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"mvdan.cc/sh/v3/syntax"

	"github.com/corebox-os/corebox/pkg/base/glob"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A pattern is a compiled shell pattern (POSIX, 2.13), with bash's groups such as @(a|b).
// It tracks all offsets that a match can have reached, so stars do not backtrack.
type pattern []term

type term struct {
	op           byte      // 0 for text, or one of * ? [; with alternatives one of ? * + @ !
	text         string    // the text, or the whole bracket expression
	alternatives []pattern // of a group
}

// matches reports whether a pattern, as in `case` and [[ ]], matches the whole of a text.
// What is malformed in it stands for itself.
func matches(source, text string) bool { return compilePattern(source).matches(text) }

// matchesWord is matches for a pattern that is yet to be expanded.
func (sh *Shell) matchesWord(word *syntax.Word, text string) (bool, error) {
	source, fold := word.Lit(), sh.opts[nocasematch]
	if source == "" || strings.ContainsFunc(source, func(c rune) bool { return c == '\\' || c >= '~' }) {
		pieces, err := sh.pieces(word, 0)
		if err != nil {
			return false, err
		}
		source = patternSource(pieces)
	}
	return sh.pattern(folded(source, fold)).matches(folded(text, fold)), nil
}

// pattern is compilePattern for the few short patterns that a loop repeats.
func (sh *Shell) pattern(source string) pattern {
	const maxCount, maxSize = 256, 256
	if p, ok := sh.patterns[source]; ok {
		return p
	}
	if sh.patterns == nil || len(sh.patterns) == maxCount {
		sh.patterns = map[string]pattern{}
	}
	p := compilePattern(source)
	if len(source) <= maxSize {
		sh.patterns[strings.Clone(source)] = p
	}
	return p
}

// patternSource joins pieces, with a backslash before each special character that was quoted.
func patternSource(pieces []piece) string {
	if len(pieces) == 1 && pieces[0].kind != quotedPiece {
		return pieces[0].text
	}
	var source strings.Builder
	for _, p := range pieces {
		for i := range len(p.text) {
			if p.kind == quotedPiece && strings.IndexByte(`\*?[]()|!^-+@#%`, p.text[i]) >= 0 {
				source.WriteByte('\\')
			}
			source.WriteByte(p.text[i])
		}
	}
	return source.String()
}

func compilePattern(source string) pattern {
	var p pattern
	var text []byte
	flush := func() {
		if len(text) > 0 {
			p, text = append(p, term{text: string(text)}), text[:0]
		}
	}
	for source != "" {
		t, size := specialTerm(source)
		if size > 0 {
			flush()
			p, source = append(p, t), source[size:]
			continue
		}
		if source[0] == '\\' && len(source) > 1 {
			source = source[1:]
		}
		text, source = append(text, source[0]), source[1:]
	}
	flush()
	return p
}

// specialTerm reads the term that source begins with. The size is 0 for ordinary text.
func specialTerm(source string) (t term, size int) {
	t.op = source[0]
	if strings.HasPrefix(source[1:], "(") && strings.IndexByte("?*+@!", t.op) >= 0 {
		if alternatives, size := splitGroup(source); size > 0 {
			t.alternatives = lists.Map(alternatives, compilePattern)
			return t, size
		}
	}
	switch t.op {
	case '*', '?':
		size = 1
	case '[':
		size = bracketSize(source)
		t.text = source[:size]
	}
	return t, size
}

func splitGroup(source string) (alternatives []string, size int) {
	for i, from, depth := 2, 2, 0; i < len(source); i++ {
		switch c := source[i]; {
		case c == '\\':
			i++
		case c == '[':
			i += max(bracketSize(source[i:])-1, 0)
		case c == '(':
			depth++
		case c == ')' && depth > 0:
			depth--
		case c == ')':
			return append(alternatives, source[from:i]), i + 1
		case c == '|' && depth == 0:
			alternatives, from = append(alternatives, source[from:i]), i+1
		}
	}
	return nil, 0
}

func bracketSize(source string) int {
	first := 1
	if len(source) > 1 && (source[1] == '!' || source[1] == '^') {
		first++
	}
	for i := first; i < len(source); i++ {
		switch {
		case source[i] == ']' && i > first:
			return i + 1
		case source[i] == '\\':
			i++
		case strings.HasPrefix(source[i:], "[:"):
			if end := strings.Index(source[i+2:], ":]"); end >= 0 {
				i += end + 3
			}
		}
	}
	return 0
}

// plain returns the text of a pattern that has no special characters.
func (p pattern) plain() (string, bool) {
	if len(p) == 1 && p[0].op == 0 {
		return p[0].text, true
	}
	return "", len(p) == 0
}

func (p pattern) beginsWithDot() bool {
	return len(p) > 0 && p[0].op != '!' &&
		(strings.HasPrefix(p[0].text, ".") || slices.ContainsFunc(p[0].alternatives, pattern.beginsWithDot))
}

func (p pattern) matches(text string) bool {
	if len(p) > 0 && p[len(p)-1].isStar() {
		return p[:len(p)-1].prefix(text, false) >= 0
	}
	return slices.Contains(p.ends(text, 0), len(text))
}

// isText reports whether a term is text that a search for its bytes finds only at the start of a character.
func (t term) isText() bool { return t.op == 0 && utf8.RuneStart(t.text[0]) }

func (t term) isStar() bool { return t.op == '*' && t.alternatives == nil }

// endsOfText lists where a text ends that a star leads to from an offset.
func endsOfText(text, wanted string, from int) (ends []int) {
	for {
		at := strings.Index(text[from:], wanted)
		if at < 0 {
			return ends
		}
		ends, from = append(ends, from+at+len(wanted)), from+at+1
	}
}

// ends lists, in ascending order, where the matches end that begin at an offset.
func (p pattern) ends(text string, from int) []int {
	if len(p) > 0 && p[0].op == 0 && !strings.HasPrefix(text[from:], p[0].text) {
		return nil
	}
	reached := []int{from}
	for ; len(p) > 0 && len(reached) > 0; p = p[1:] {
		if len(p) > 1 && p[0].isStar() && p[1].isText() {
			reached, p = endsOfText(text, p[1].text, reached[0]), p[1:]
		} else {
			reached = p[0].advance(text, reached)
		}
	}
	return reached
}

// offsets lists the character boundaries of text from an offset on, its end included.
func offsets(text string, from int) []int {
	list := make([]int, 0, len(text)-from+1)
	for i := range text[from:] {
		list = append(list, from+i)
	}
	return append(list, len(text))
}

// advance returns the offsets that the term leads to. It overwrites reached.
func (t term) advance(text string, reached []int) []int {
	switch {
	case t.alternatives != nil:
		return t.advanceGroup(text, reached)
	case t.op == '*':
		return offsets(text, reached[0])
	}
	next := reached[:0]
	for _, at := range reached {
		if t.op == 0 {
			if strings.HasPrefix(text[at:], t.text) {
				next = append(next, at+len(t.text))
			}
		} else if c := firstCharacter(text[at:]); c != "" && (t.op == '?' || glob.Match(t.text, c, false)) {
			next = append(next, at+len(c))
		}
	}
	return next
}

func (t term) advanceGroup(text string, reached []int) []int {
	found := map[int]bool{}
	for ; len(reached) > 0; reached = reached[1:] {
		at := reached[0]
		var ends []int
		for _, p := range t.alternatives {
			ends = append(ends, p.ends(text, at)...)
		}
		switch t.op {
		case '?', '*':
			found[at] = true
		case '!':
			ends = slices.DeleteFunc(offsets(text, at), func(end int) bool { return slices.Contains(ends, end) })
		}
		for _, end := range ends {
			if !found[end] && (t.op == '*' || t.op == '+') {
				reached = append(reached, end)
			}
			found[end] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// prefix returns where the shortest or longest match at the start of text ends, or -1.
func (p pattern) prefix(text string, longest bool) int {
	if len(p) == 2 && p[0].isStar() && p[1].isText() {
		at := indexOf(text, p[1].text, longest)
		if at < 0 {
			return -1
		}
		return at + len(p[1].text)
	}
	switch ends := p.ends(text, 0); {
	case len(ends) == 0:
		return -1
	case longest:
		return ends[len(ends)-1]
	default:
		return ends[0]
	}
}

// suffix returns where the shortest or longest match at the end of text begins, or -1.
func (p pattern) suffix(text string, longest bool) int {
	endsInStar := len(p) == 2 && p[1].isStar()
	switch {
	case endsInStar && p[0].isText():
		return indexOf(text, p[0].text, !longest)
	case endsInStar && p[0].op == '[' && longest: // needs no look at the rest of the text
		for at := range text {
			if glob.Match(p[0].text, firstCharacter(text[at:]), false) {
				return at
			}
		}
		return -1
	case !append(pattern{{op: '*'}}, p...).matches(text):
		return -1 // known in one pass
	}
	starts := offsets(text, 0)
	if !longest {
		slices.Reverse(starts)
	}
	return starts[slices.IndexFunc(starts, func(start int) bool { return p.matches(text[start:]) })]
}

func indexOf(text, wanted string, last bool) int {
	if last {
		return strings.LastIndex(text, wanted)
	}
	return strings.Index(text, wanted)
}
