// Package getopt is the applet getopt, which parses a script's options as util-linux's does.
package getopt

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

const exitEnhanced = 4 // of --test

// A parser has each option with its colons: one if it needs an argument, two if it may have one.
type parser struct {
	short       string
	long        []string
	singleDash  bool
	rest, words []string
	quote       func(string) string
}

// Main prints a script's arguments in a form that a loop over `case` can take.
func Main(c *cli.Call) error {
	p := parser{quote: func(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }}
	var hasShort, quiet, noOutput, unquoted, isTest bool
	name := c.Name
	o := c.Options("[--] ARGUMENT...", `eval set -- "$(getopt -o vf: -l verbose,file: -- "$@")"`)
	o.StopAtOperand()
	o.Func(func(letters string) error { p.short, hasShort = letters, true; return nil }, 'o', "options", "LETTERS", "short options; : after one that needs an argument, :: if it may have one")
	addLong := func(names string) error {
		p.long = append(p.long, strings.Fields(strings.ReplaceAll(names, ",", " "))...)
		return nil
	}
	o.Func(addLong, 'l', "longoptions", "NAMES", "long options, separated by commas")
	o.Func(addLong, 0, "long", "NAMES", "the same")
	o.Flag(&p.singleDash, 'a', "alternative", "long options may start with one dash")
	o.Value(&name, 'n', "name", "NAME", "name in error messages")
	o.Flag(&quiet, 'q', "quiet", "print no errors")
	o.Flag(&noOutput, 'Q', "quiet-output", "print no result")
	o.Func(func(shell string) error {
		if shell != "sh" && shell != "bash" {
			return errors.New("only sh and bash are supported")
		}
		return nil
	}, 's', "shell", "SHELL", "quote for sh or bash")
	o.Flag(&unquoted, 'u', "unquoted", "do not quote")
	o.Flag(&isTest, 'T', "test", "exit with 4, as the enhanced getopt does")
	args, err := o.Parse()
	switch {
	case err != nil:
		return err
	case isTest:
		return cli.Exit(exitEnhanced)
	case !hasShort && len(args) == 0:
		return cli.Usagef("missing option letters; see '%s --help'", c.Name)
	case !hasShort:
		p.short, args = args[0], args[1:]
	}
	if unquoted || !strings.HasPrefix(c.Args[0], "-") { // the traditional form
		p.quote = func(s string) string { return s }
	}
	for _, problem := range p.parse(args) {
		c.Fail()
		if !quiet && !strings.HasPrefix(strings.TrimLeft(p.short, "+-"), ":") {
			_, _ = fmt.Fprintf(c.Err, "%s: %v\n", name, problem)
		}
	}
	if !noOutput {
		_, err = fmt.Fprintln(c.Out, "", strings.Join(p.words, " "))
	}
	return err
}

func (p *parser) parse(args []string) (problems []error) {
	_, isPOSIX := os.LookupEnv("POSIXLY_CORRECT")
	var operands []string
	for p.rest = args; len(p.rest) > 0; {
		word := p.rest[0]
		p.rest = p.rest[1:]
		isOperand := len(word) < 2 || word[0] != '-'
		switch {
		case word == "--":
			operands, p.rest = append(operands, p.rest...), nil
		case isOperand && strings.HasPrefix(p.short, "-"):
			p.words = append(p.words, p.quote(word))
		case isOperand && (isPOSIX || strings.HasPrefix(p.short, "+")):
			operands, p.rest = append([]string{word}, p.rest...), nil
		case isOperand:
			operands = append(operands, word)
		case word[1] == '-':
			problems = append(problems, p.longOption("--", word[2:]))
		case p.singleDash && p.isLong(word[1:]):
			problems = append(problems, p.longOption("-", word[1:]))
		default:
			problems = append(problems, p.shortOptions(word[1:])...)
		}
	}
	p.words = append(p.words, "--")
	for _, operand := range operands {
		p.words = append(p.words, p.quote(operand))
	}
	return slices.DeleteFunc(problems, func(err error) bool { return err == nil })
}

// isLong decides about a word with one dash.
func (p *parser) isLong(text string) bool {
	if !strings.Contains(p.short, text[:1]) {
		return true
	}
	name, _, _ := strings.Cut(text, "=")
	return len(text) > 1 && len(p.candidates(name)) > 0
}

// candidates returns the long option of a name, or else those that it abbreviates.
func (p *parser) candidates(name string) (found []string) {
	for _, option := range p.long {
		if strings.TrimRight(option, ":") == name {
			return []string{option}
		}
		if strings.HasPrefix(option, name) {
			found = append(found, option)
		}
	}
	return found
}

func (p *parser) longOption(dashes, text string) error {
	name, value, hasValue := strings.Cut(text, "=")
	found := p.candidates(name)
	if len(found) == 0 {
		return fmt.Errorf("unrecognized option '%s%s'", dashes, text)
	}
	if len(found) > 1 {
		return fmt.Errorf("option '%s%s' is ambiguous", dashes, text)
	}
	full := strings.TrimRight(found[0], ":")
	colons := len(found[0]) - len(full)
	if colons == 0 && hasValue {
		return fmt.Errorf("option '%s%s' doesn't allow an argument", dashes, full)
	}
	return p.add("--"+full, colons, value, hasValue)
}

func (p *parser) shortOptions(letters string) (problems []error) {
	for i, letter := range letters {
		_, after, isKnown := strings.Cut(strings.TrimLeft(p.short, "+-"), string(letter))
		if !isKnown || letter == ':' {
			problems = append(problems, fmt.Errorf("invalid option -- '%c'", letter))
			continue
		}
		colons := len(after) - len(strings.TrimLeft(after, ":"))
		value := strings.TrimPrefix(letters[i:], string(letter))
		problems = append(problems, p.add("-"+string(letter), colons, value, value != ""))
		if colons > 0 {
			break
		}
	}
	return problems
}

func (p *parser) add(option string, colons int, value string, hasValue bool) error {
	if colons == 1 && !hasValue {
		if len(p.rest) == 0 {
			return fmt.Errorf("option '%s' requires an argument", option)
		}
		value, p.rest = p.rest[0], p.rest[1:]
	}
	p.words = append(p.words, option)
	if colons > 0 {
		p.words = append(p.words, p.quote(value))
	}
	return nil
}
