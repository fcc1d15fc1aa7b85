package find

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/tools/tree"
)

type parser struct {
	*Expression
	rest []string
	all  map[string]primary

	dialect string // of -regex

	hasDelete, hasPrune, hasDepth bool
}

// A primary reads its arguments, if it takes any, and returns the test.
type primary func() (test, error)

// Parse reads the expression that follows the paths on a command line.
func Parse(args []string, links tree.Links, host Host) (*Expression, error) {
	e := &Expression{Host: host, Links: links, maxDepth: -1}
	p := &parser{Expression: e, rest: args}
	p.all = p.primaries()
	if len(args) == 0 {
		e.test = always
		return e, nil
	}
	var err error
	if e.test, err = p.list(); err != nil {
		return nil, err
	}
	if len(p.rest) > 0 {
		return nil, fmt.Errorf("unexpected %s", p.rest[0])
	}
	if p.hasDelete && p.hasPrune && !p.hasDepth {
		return nil, errors.New("-delete turns on -depth, with which -prune protects nothing; use ! -path instead, or add -depth to go ahead")
	}
	return e, nil
}

func always(*tree.File) bool { return true }

func (p *parser) next() (string, error) {
	if len(p.rest) == 0 {
		return "", errors.New("the expression ends too early")
	}
	word := p.rest[0]
	p.rest = p.rest[1:]
	return word, nil
}

// accept takes the next word if it is one of words.
func (p *parser) accept(words ...string) bool {
	if len(p.rest) > 0 && slices.Contains(words, p.rest[0]) {
		p.rest = p.rest[1:]
		return true
	}
	return false
}

func (p *parser) list() (test, error) {
	left, err := p.or()
	for err == nil && p.accept(",") {
		first := left
		var right test
		right, err = p.or()
		left = func(f *tree.File) bool { first(f); return !p.done && right(f) }
	}
	return left, err
}

func (p *parser) or() (test, error) {
	left, err := p.and()
	for err == nil && p.accept("-o", "-or") {
		first := left
		var right test
		right, err = p.and()
		left = func(f *tree.File) bool { return first(f) || !p.done && right(f) }
	}
	return left, err
}

func (p *parser) and() (test, error) {
	left, err := p.not()
	for err == nil && len(p.rest) > 0 {
		switch p.rest[0] {
		case ")", "-o", "-or", ",":
			return left, nil
		}
		p.accept("-a", "-and")
		first := left
		var right test
		right, err = p.not()
		left = func(f *tree.File) bool { return first(f) && right(f) }
	}
	return left, err
}

func (p *parser) not() (test, error) {
	if p.accept("!", "-not") {
		inner, err := p.not()
		return func(f *tree.File) bool { return !inner(f) }, err
	}
	if p.accept("(") {
		inner, err := p.list()
		if err == nil && !p.accept(")") {
			err = errors.New("a ( is not closed")
		}
		return inner, err
	}
	word, err := p.next()
	if err != nil {
		return nil, err
	}
	if xy := strings.TrimPrefix(word, "-newer"); xy != word && len(xy) == 2 {
		return p.newer(xy[0], xy[1])
	}
	primary, ok := p.all[word]
	if !ok {
		return nil, fmt.Errorf("unknown test %s", word)
	}
	made, err := primary()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", word, err)
	}
	return made, nil
}

// text makes a primary with one argument.
func (p *parser) text(make func(string) (test, error)) primary {
	return func() (test, error) {
		if len(p.rest) == 0 {
			return nil, errors.New("its argument is missing")
		}
		word, _ := p.next()
		return make(word)
	}
}

// number makes a primary that compares a number: +7 is more than 7, -7 less, 7 just that.
func (p *parser) number(value func(*unix.Stat_t) int64) primary {
	return p.text(func(word string) (test, error) {
		compare, err := comparison(word)
		return p.onStat(func(s *unix.Stat_t) bool { return compare(value(s)) }), err
	})
}

func comparison(word string) (func(int64) bool, error) {
	digits := strings.TrimLeft(word, "+-")
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || len(word)-len(digits) > 1 {
		return nil, fmt.Errorf("%q is not a number such as 7, +7 or -7", word)
	}
	switch word[0] {
	case '+':
		return func(value int64) bool { return value > n }, nil
	case '-':
		return func(value int64) bool { return value < n }, nil
	}
	return func(value int64) bool { return value == n }, nil
}

// option makes a primary that is always true and changes the whole search.
func option(set func()) primary {
	return func() (test, error) { set(); return always, nil }
}

func (p *parser) depth(limit *int) primary {
	return p.text(func(word string) (test, error) {
		n, err := strconv.Atoi(word)
		if err != nil || n < 0 {
			return nil, fmt.Errorf("%q is not a depth", word)
		}
		*limit = n
		return always, nil
	})
}
