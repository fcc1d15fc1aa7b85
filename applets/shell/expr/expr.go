// Package expr is the applet expr.
package expr

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// Exit codes of POSIX: 1 says that the value is empty or zero.
const (
	exitZero    = 1
	exitTrouble = 2
)

// Main prints the value of an expression.
func Main(c *cli.Call) error {
	if len(c.Args) == 1 && c.Args[0] == "--version" {
		return c.PrintVersion()
	}
	if len(c.Args) == 1 && c.Args[0] == "--help" {
		return c.Options("EXPRESSION", "expr 3 '*' '(' 4 + 5 ')'\nexpr report-7.txt : '.*-\\([0-9]*\\)'\n"+
			"| or, & and, = != < <= > >=, + - * / %, TEXT : PATTERN, length TEXT, substr TEXT FROM LENGTH, index TEXT CHARS").PrintHelp()
	}
	args := c.Args
	if len(args) > 0 && args[0] == "--" {
		args = args[1:]
	}
	e := expression{args: args}
	value := e.binary(0)
	if e.err == nil && len(e.args) > 0 {
		e.fail(fmt.Errorf("syntax error: unexpected %q", e.args[0]))
	}
	if e.err != nil {
		return cli.ExitWith(exitTrouble, e.err)
	}
	fmt.Fprintln(c.Out, value)
	if !truth(value) {
		return cli.Exit(exitZero)
	}
	return nil
}

func truth(value string) bool {
	return strings.Trim(strings.TrimPrefix(value, "-"), "0") != "" || value == "-"
}

type expression struct {
	args []string
	err  error
}

func (e *expression) fail(err error) {
	e.err = cmp.Or(e.err, err)
}

func (e *expression) take() string {
	if len(e.args) == 0 {
		e.fail(errors.New("syntax error: missing argument"))
		return ""
	}
	arg := e.args[0]
	e.args = e.args[1:]
	return arg
}

// binary reads operators of a level and all that bind tighter.
func (e *expression) binary(level int) string {
	levels := [][]string{{"|"}, {"&"}, {"=", "==", "!=", "<", "<=", ">", ">="}, {"+", "-"}, {"*", "/", "%"}, {":"}}
	if level == len(levels) {
		return e.primary()
	}
	value := e.binary(level + 1)
	for len(e.args) > 0 && slices.Contains(levels[level], e.args[0]) && e.err == nil {
		operator := e.take()
		value = e.apply(value, operator, e.binary(level+1))
	}
	return value
}

func (e *expression) apply(a, operator, b string) string {
	switch operator {
	case "|":
		if truth(a) {
			return a
		}
		if truth(b) {
			return b
		}
		return "0"
	case "&":
		if truth(a) && truth(b) {
			return a
		}
		return "0"
	case ":":
		return e.match(a, b)
	}
	x, xOK := number(a)
	y, yOK := number(b)
	if strings.Contains("+-*/%", operator) {
		return e.calculate(x, operator, y, xOK && yOK)
	}
	order := strings.Compare(a, b)
	if xOK && yOK {
		order = x.Cmp(y)
	}
	holds := map[string]bool{
		"=": order == 0, "==": order == 0, "!=": order != 0,
		"<": order < 0, "<=": order <= 0, ">": order > 0, ">=": order >= 0,
	}
	if holds[operator] {
		return "1"
	}
	return "0"
}

func number(text string) (*big.Int, bool) {
	if strings.ContainsAny(text, "+_") {
		return nil, false
	}
	return new(big.Int).SetString(text, 10)
}

func (e *expression) calculate(x *big.Int, operator string, y *big.Int, ok bool) string {
	if !ok {
		e.fail(errors.New("non-integer argument"))
		return ""
	}
	z := new(big.Int)
	switch operator {
	case "+":
		return z.Add(x, y).String()
	case "-":
		return z.Sub(x, y).String()
	case "*":
		return z.Mul(x, y).String()
	}
	if y.Sign() == 0 {
		e.fail(errors.New("cannot divide by zero"))
		return ""
	}
	if operator == "/" {
		return z.Quo(x, y).String()
	}
	return z.Rem(x, y).String()
}

// match gives the first group of the pattern, or without groups the length of the match,
// which has to begin where text does.
func (e *expression) match(text, pattern string) string {
	re, err := posixre.Compile(pattern, 0)
	if err != nil {
		e.fail(err)
		return ""
	}
	found := re.FindAll([]byte(text), 1)
	ok := len(found) > 0 && found[0][0] == 0
	switch {
	case re.Groups() > 0 && ok && found[0][2] >= 0:
		return text[found[0][2]:found[0][3]]
	case re.Groups() > 0:
		return ""
	case ok:
		return fmt.Sprint(utf8.RuneCountInString(text[:found[0][1]]))
	}
	return "0"
}

func (e *expression) primary() string {
	word := e.take()
	switch word {
	case ")":
		e.fail(errors.New("syntax error: unexpected )"))
		return ""
	case "(":
		value := e.binary(0)
		if e.take() != ")" {
			e.fail(errors.New("cannot find the closing )"))
		}
		return value
	case "+":
		return e.take()
	case "length":
		return fmt.Sprint(utf8.RuneCountInString(e.primary()))
	case "match":
		return e.match(e.primary(), e.primary())
	case "index":
		text, chars := e.primary(), e.primary()
		for i, r := range []rune(text) {
			if strings.ContainsRune(chars, r) {
				return fmt.Sprint(i + 1)
			}
		}
		return "0"
	case "substr":
		text := []rune(e.primary())
		from, fromOK := number(e.primary())
		length, lengthOK := number(e.primary())
		if !fromOK || !lengthOK || !from.IsInt64() || from.Sign() <= 0 || from.Int64() > int64(len(text)) || length.Sign() <= 0 {
			return ""
		}
		text = text[from.Int64()-1:]
		if length.IsInt64() && length.Int64() < int64(len(text)) {
			text = text[:length.Int64()]
		}
		return string(text)
	}
	return word
}
