// Package posixre matches POSIX basic and extended regular expressions, with the GNU
// additions that scripts use: \+ \? \| \< \> \b \w \s and back-references. It is what
// grep, sed, expr and less search with.
//
// A pattern is translated to the syntax of Go's package regexp, which finds the
// leftmost-longest match in linear time. What that package does not have, such as
// back-references and the edges of words, is decided by a small matcher of its own, and
// only where the pattern without them matches.
//
// Classes such as [[:alpha:]] and \w hold ASCII characters only; a full stop and the
// ranges of a bracket expression are about Unicode characters.
package posixre

import (
	"bytes"
	"fmt"
	"regexp"
	"regexp/syntax"
)

// Flags say how a pattern is to be read.
type Flags uint

// The flags of Compile.
const (
	Extended  Flags = 1 << iota // an extended expression: + ? | ( ) { } need no backslash
	Fixed                       // no character is special
	Perl                        // the syntax of package regexp with \K and lookaround, and the first match, not the longest
	FoldCase                    // upper and lower case match each other
	Multiline                   // ^ and $ also match at newlines, which . and [^x] do not match
	Word                        // a match must not touch further word characters
	Line                        // a match must be the whole text
)

// A Regexp is a compiled pattern. It may be used by several goroutines at once.
type Regexp struct {
	loose   *regexp.Regexp // matches wherever the pattern does; says it all when exact is nil
	exact   *syntax.Prog   // with the markers of translate.go
	groups  int
	refs    []int // the groups that are referred back to
	arounds []lookaround
	perl    bool
	fold    bool
	literal []byte
	plain   bool  // the literal is all there is
	list    *list // if set, it does all matching
}

// Compile reads a pattern. An error names the pattern and what is wrong with it.
func Compile(pattern string, flags Flags) (*Regexp, error) {
	return CompileAny([]string{pattern}, flags)
}

// CompileAny reads several patterns into one that matches wherever one of them does.
// The groups are counted through all of them; a back-reference counts from its own pattern.
func CompileAny(patterns []string, flags Flags) (*Regexp, error) {
	if len(patterns) >= manyPatterns && flags&(Perl|Multiline) == 0 {
		return compileList(patterns, flags)
	}
	return compileAlternatives(patterns, flags)
}

// Standard reads a pattern into an expression of package regexp, which also searches strings.
// It refuses what that package cannot decide: back-references, \< and \>, and the flag Word.
func Standard(pattern string, flags Flags) (*regexp.Regexp, error) {
	re, err := Compile(pattern, flags)
	if err != nil {
		return nil, err
	}
	if re.exact != nil {
		return nil, fmt.Errorf("invalid pattern '%s': back-references and word edges are not supported", pattern)
	}
	return re.loose, nil
}

func compileAlternatives(patterns []string, flags Flags) (*Regexp, error) {
	t := translator{extended: flags&Extended != 0, multiline: flags&Multiline != 0}
	for i, pattern := range patterns {
		if i > 0 {
			t.out = append(t.out, '|')
		}
		if err := t.pattern(pattern, flags); err != nil {
			return nil, fmt.Errorf("invalid pattern '%s': %w", pattern, err)
		}
	}
	re := &Regexp{refs: t.refs, arounds: t.arounds, perl: flags&Perl != 0, fold: flags&FoldCase != 0}
	options := "(?s)"
	if t.multiline {
		options = "(?m)"
	}
	if re.fold {
		options += "(?i)"
	}
	var err error
	if re.loose, err = regexp.Compile(options + loosen(t.out)); err != nil {
		return nil, fmt.Errorf("invalid pattern '%s': %w", patterns[0], reason(err))
	}
	if flags&Perl == 0 {
		re.loose.Longest()
	}
	re.groups = re.loose.NumSubexp()
	tree, err := syntax.Parse(re.loose.String(), syntax.Perl)
	if err != nil {
		return nil, err
	}
	literal := required(tree)
	if re.fold {
		literal = folded(literal)
	}
	re.literal = []byte(literal)
	re.plain = tree.Op == syntax.OpLiteral && literal != "" && !t.marked && !re.fold
	if !t.marked {
		return re, nil
	}
	tree, err = syntax.Parse(options+string(t.out), syntax.Perl)
	if err != nil {
		return nil, err
	}
	re.exact, err = syntax.Compile(tree.Simplify())
	return re, err
}

// reason leaves out the translated pattern, which nobody has typed.
func reason(err error) error {
	if e, ok := err.(*syntax.Error); ok {
		return fmt.Errorf("%v", e.Code)
	}
	return err
}

// Groups is the number of parenthesised groups.
func (re *Regexp) Groups() int { return re.groups }

// Literal is a text that every match contains, for a quick look at large inputs; it is
// empty when none is known. With fold it is to be looked for in what Fold returns.
func (re *Regexp) Literal() (text []byte, fold bool) { return re.literal, re.fold }

// Match tells whether text holds a match.
func (re *Regexp) Match(text []byte) bool {
	if re.list != nil {
		return re.list.match(text)
	}
	if !re.possible(text) {
		return false
	}
	if re.exact == nil {
		return re.plain || re.loose.Match(text)
	}
	return re.FindAll(text, 1) != nil
}

func (re *Regexp) possible(text []byte) bool {
	return re.fold || len(re.literal) == 0 || bytes.Contains(text, re.literal)
}

// FindAll returns the first n matches that do not overlap, or all when n is negative.
// Each is the start and the end of the match and then of its groups, -1 where a group
// took no part. An empty match right behind another does not count.
func (re *Regexp) FindAll(text []byte, n int) [][]int {
	if re.list != nil {
		return re.list.findAll(text, n)
	}
	if !re.possible(text) {
		return nil
	}
	if re.exact == nil {
		return re.loose.FindAllSubmatchIndex(text, n)
	}
	first := re.loose.FindIndex(text)
	if first == nil {
		return nil
	}
	var found [][]int
	m := matcher{re: re, text: text, seen: map[string]struct{}{}}
	for pos, end := first[0], -1; pos <= len(text) && len(found) != n; {
		match := m.from(pos)
		if match == nil {
			break
		}
		if match[1] > match[0] || match[0] != end {
			found = append(found, match)
		}
		pos, end = match[1], match[1]
		if match[1] == match[0] {
			pos += m.width(pos)
		}
	}
	return found
}
