package shell

import (
	"fmt"
	"slices"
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
	functrace
	physicalPaths
	pipefail // from here on without a letter
	ignoreeof
	posix
	dotglob // from here on shopt's
	extglob
	expandAliases
	failglob
	globstar
	inheritErrexit
	lastpipe
	nocaseglob
	nocasematch
	nullglob
	lastOption
)

const optionLetters = "aCefmnuvxETP"

var optionNames = [lastOption]string{
	"allexport", "noclobber", "errexit", "noglob", "monitor", "noexec", "nounset", "verbose", "xtrace", "errtrace", "functrace", "physical",
	"pipefail", "ignoreeof", "posix", "dotglob", "extglob", "expand_aliases", "failglob", "globstar", "inherit_errexit", "lastpipe", "nocaseglob", "nocasematch", "nullglob",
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
	if i := slices.Index(optionNames[from:to], name); i >= 0 {
		return &o[from+i], nil
	}
	return nil, fmt.Errorf("there is no option %q", name)
}

// alwaysHolds reports whether a setting of bash's asks for what a script gets here anyway.
func (sh *Shell) alwaysHolds(setting string) bool {
	if setting == "+history" {
		return !sh.shared.interactive
	}
	return slices.Contains([]string{"+H", "+histexpand", "+h", "+hashall", "-B", "-braceexpand"}, setting)
}

// Set takes options as `set` does: -e, +e, -eu, -o pipefail. It returns what follows
// them, and whether "--" or "-" ended them.
func (sh *Shell) Set(args []string) (rest []string, ended bool, err error) {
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
			if sh.alwaysHolds(word[:1] + string(letter)) {
				continue
			}
			if letter == 'o' && len(args) > 0 && sh.alwaysHolds(word[:1]+args[0]) {
				args = args[1:]
				continue
			}
			if letter == 'o' || letter == 'O' {
				if len(args) == 0 {
					return nil, false, fmt.Errorf("option -o needs a name; 'set -o' lists them")
				}
				from, to := 0, dotglob
				if letter == 'O' { // as in bash -O nullglob
					from, to = dotglob, lastOption
				}
				option, err := sh.opts.byName(args[0], from, to)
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
		for i := range dotglob {
			sh.printOption(i, args[0] == "+o")
		}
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

func (sh *Shell) printOption(i int, asCommand bool) {
	state, set, shopt := "off", "set +o", "shopt -u"
	if sh.opts[i] {
		state, set, shopt = "on", "set -o", "shopt -s"
	}
	switch {
	case !asCommand:
		sh.printf("%-15s\t%s\n", optionNames[i], state)
	case i < dotglob:
		sh.printf("%s %s\n", set, optionNames[i])
	default:
		sh.printf("%s %s\n", shopt, optionNames[i])
	}
}

// shoptBuiltin is bash's `shopt`. With -o, it takes the options of `set`.
func (sh *Shell) shoptBuiltin(args []string) int {
	flags, names, err := letters(args, "suqpo")
	if err != nil {
		return sh.fail("shopt", err)
	}
	if flags['s'] && flags['u'] {
		return min(sh.fail("shopt", fmt.Errorf("cannot use both -s and -u")), 1)
	}
	from, to := dotglob, lastOption
	if flags['o'] {
		from, to = 0, dotglob
	}
	switches := flags['s'] || flags['u']
	if len(names) == 0 && !flags['q'] {
		for i := from; i < to; i++ {
			if !switches || sh.opts[i] == flags['s'] {
				sh.printOption(i, flags['p'])
			}
		}
	}
	status := 0
	for _, name := range names {
		option, err := sh.opts.byName(name, from, to)
		isForPrompts := slices.Contains([]string{"checkwinsize", "cmdhist", "histappend"}, name)
		switch {
		case isForPrompts && switches && !sh.shared.interactive: // a script has no prompt and no history
		case err != nil:
			status = min(sh.fail("shopt", err), 1)
		case switches:
			*option = flags['s']
		default:
			status = max(status, truth(*option))
			if !flags['q'] {
				sh.printOption(slices.Index(optionNames[:], name), flags['p'])
			}
		}
	}
	return status
}
