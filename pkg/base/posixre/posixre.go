// Package posixre matches POSIX basic and extended regular expressions, with the GNU
// additions that scripts use: \+ \? \| \< \> \b \w \s and back-references. It is what
// grep, sed, expr and less search with.
//
// A pattern is translated to the syntax of Go's package regexp. A DFA finds the
// leftmost-longest match in linear time. A small matcher of its own finds the groups within that match.
// The matcher also decides what the syntax lacks, such as back-references and the edges of words, and
// only where the pattern without them matches.
//
// Text is UTF-8. Words and classes such as [[:alpha:]] are those of the locale C.UTF-8, unless the flags say otherwise.
package posixre

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"sync"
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
	ASCII                       // words and classes have only ASCII characters, as they always do with Perl
)

// A Regexp is a compiled pattern. It may be used by several goroutines at once.
type Regexp struct {
	loose   *syntax.Regexp // matches wherever the pattern does; says it all when exact is nil
	exact   *syntax.Prog   // with the markers of translate.go
	groups  int
	refs    []int // the groups that are referred back to
	arounds []lookaround
	flags   Flags
	edges   bool // it has \b or \B, for which package regexp knows only ASCII
	words   bool // the flag Word is all that loose lacks, and there are no groups
	literal []byte
	plain   bool   // the literal is all there is
	behind  []byte // stands right before every match, by a lookbehind at the pattern's start
	dropped int    // bytes that a \K behind a text at the pattern's start takes from every match
	list    *list  // if set, it does all matching

	program    func() *syntax.Prog   // loose, compiled at the first call
	withGroups func() *regexp.Regexp // the same for long texts

	mu           sync.Mutex // for the fields below, which a search changes
	ends, starts *dfa       // of loose; nil until they are needed
	matcher      matcher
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

func compileAlternatives(patterns []string, flags Flags) (*Regexp, error) {
	t := translator{extended: flags&Extended != 0, multiline: flags&Multiline != 0, ascii: flags&ASCII != 0}
	for i, pattern := range patterns {
		if i > 0 {
			t.out = append(t.out, '|')
		}
		if err := t.pattern(pattern, flags); err != nil {
			return nil, fmt.Errorf("invalid pattern '%s': %w", pattern, err)
		}
	}
	re := &Regexp{refs: t.refs, arounds: t.arounds, flags: flags, edges: t.hasEdges}
	options := "(?s)"
	if t.multiline {
		options = "(?m)"
	}
	if flags&FoldCase != 0 {
		options += "(?i)"
	}
	source := options + loosen(t.out)
	tree, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return nil, fmt.Errorf("invalid pattern '%s': %w", patterns[0], reason(err))
	}
	re.loose, re.groups, re.literal = tree, tree.MaxCap(), []byte(required(tree))
	re.plain = tree.Op == syntax.OpLiteral && len(re.literal) > 0 && t.marks == 0
	re.program = sync.OnceValue(func() *syntax.Prog {
		prog, _ := syntax.Compile(re.loose.Simplify()) // it has no error to return
		return prog
	})
	re.withGroups = sync.OnceValue(func() *regexp.Regexp {
		compiled := regexp.MustCompile(source) // which can only fail to parse
		if flags&Perl == 0 {
			compiled.Longest()
		}
		return compiled
	})
	if t.marks == 0 {
		return re, nil
	}
	tree, err = syntax.Parse(options+string(t.out), syntax.Perl)
	if err != nil {
		return nil, err
	}
	if re.exact, err = syntax.Compile(tree.Simplify()); err != nil {
		return nil, err
	}
	re.words = flags&Word != 0 && t.marks == 2*len(patterns) && re.groups == 0
	re.behind, re.dropped = re.textBehind(), re.textBeforeKeep()
	if re.dropped > 0 {
		re.exact = nil
	}
	return re, nil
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

// IsEmpty reports whether the pattern is the empty one.
func (re *Regexp) IsEmpty() bool { return re.loose != nil && re.loose.Op == syntax.OpEmptyMatch }

// Literal is a text that every match contains, for a quick look at large inputs; it is
// empty when none is known.
func (re *Regexp) Literal() []byte { return re.literal }
