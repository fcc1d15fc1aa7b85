package shell

import (
	"fmt"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// options are what `set` and `shopt` switch.
type options [lastOption]bool

const (
	allexport = iota
	noclobber
	errexit
	noglob
	monitor
	noexec
	nounset
	verbose
	xtrace
	errtrace
	pipefail // from here on without a letter
	ignoreeof
	posix
	dotglob // from here on shopt's
	extglob
	expandAliases
	globstar
	inheritErrexit
	lastpipe
	nocaseglob
	nocasematch
	nullglob
	lastOption
)

const optionLetters = "aCefmnuvxE"

var optionNames = [lastOption]string{
	"allexport", "noclobber", "errexit", "noglob", "monitor", "noexec", "nounset", "verbose", "xtrace", "errtrace",
	"pipefail", "ignoreeof", "posix", "dotglob", "extglob", "expand_aliases", "globstar", "inherit_errexit", "lastpipe", "nocaseglob", "nocasematch", "nullglob",
}

func (o *options) String() string {
	var letters strings.Builder
	for i, letter := range optionLetters {
		if o[i] {
			letters.WriteRune(letter)
		}
	}
	return letters.String()
}

func (o *options) byName(name string, from, to int) (*bool, error) {
	for i := from; i < to; i++ {
		if optionNames[i] == name {
			return &o[i], nil
		}
	}
	return nil, fmt.Errorf("there is no option %q", name)
}

// Set takes options as `set` does: -e, +e, -eu, -o pipefail. It returns what follows
// them, and whether "--" or "-" ended them.
func (sh *Shell) Set(args []string) (rest []string, ended bool, err error) {
	defer sh.configure()
	for len(args) > 0 {
		word := args[0]
		if word == "--" || word == "-" {
			if word == "-" {
				sh.opts[xtrace], sh.opts[verbose] = false, false
			}
			return args[1:], true, nil
		}
		if word == "" || word[0] != '-' && word[0] != '+' {
			break
		}
		args = args[1:]
		for _, letter := range word[1:] {
			if letter == 'H' && word[0] == '+' {
				continue // history expansion is always off
			}
			if letter == 'o' {
				if len(args) == 0 {
					return nil, false, fmt.Errorf("option -o needs a name; 'set -o' lists them")
				}
				option, err := sh.opts.byName(args[0], 0, dotglob)
				if err != nil {
					return nil, false, err
				}
				*option, args = word[0] == '-', args[1:]
				continue
			}
			i := strings.IndexRune(optionLetters, letter)
			if i < 0 {
				return nil, false, fmt.Errorf("unknown option %c%c", word[0], letter)
			}
			sh.opts[i] = word[0] == '-'
		}
	}
	return args, false, nil
}

// setBuiltin is `set`.
func (sh *Shell) setBuiltin(args []string) int {
	switch {
	case len(args) == 0:
		names, vars := sh.vars.all()
		for _, name := range names {
			if vars[name].Set {
				sh.printVariable("", name, vars[name])
			}
		}
		return 0
	case len(args) == 1 && (args[0] == "-o" || args[0] == "+o"):
		sh.listOptions(0, dotglob, args[0] == "+o")
		return 0
	}
	rest, ended, err := sh.Set(args)
	if err != nil {
		// Fatal under both names: the script would otherwise run without the -e that it asked for.
		if sh.guarded || sh.tested > 0 {
			return sh.fail("set", err)
		}
		sh.fatalf(syntax.Pos{}, "set: %v", err)
		sh.status = 2
		return 2
	}
	if ended && args[len(args)-1] == "--" || len(rest) > 0 {
		sh.params = rest
	}
	return 0
}

func (sh *Shell) listOptions(from, to int, asCommands bool) {
	for i := from; i < to; i++ {
		state, sign := "off", "+"
		if sh.opts[i] {
			state, sign = "on", "-"
		}
		if asCommands {
			sh.printf("set %so %s\n", sign, optionNames[i])
		} else {
			sh.printf("%-15s %s\n", optionNames[i], state)
		}
	}
}

// shoptBuiltin is bash's `shopt`, for the options about file names.
func (sh *Shell) shoptBuiltin(args []string) int {
	flags, names, err := letters(args, "suqp")
	if err != nil {
		return sh.fail("shopt", err)
	}
	if len(names) == 0 {
		sh.listOptions(dotglob, lastOption, false)
	}
	status := 0
	for _, name := range names {
		option, err := sh.opts.byName(name, dotglob, lastOption)
		switch {
		case err != nil:
			return sh.fail("shopt", err)
		case flags['s'] || flags['u']:
			*option = flags['s']
		case !*option:
			status = 1
		}
		if !flags['s'] && !flags['u'] && !flags['q'] {
			sh.printf("%-15s %v\n", name, map[bool]string{true: "on", false: "off"}[*option])
		}
	}
	sh.configure()
	return status
}
