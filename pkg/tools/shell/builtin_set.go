package shell

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/syntax"
)

// lettersWithValues is letters for builtins some of whose options take an argument.
func lettersWithValues(args []string, plain, valued string) (flags map[rune]bool, values map[rune]string, rest []string, err error) {
	flags, values = map[rune]bool{}, map[rune]string{}
	for len(args) > 0 && len(args[0]) > 1 && args[0][0] == '-' {
		word := args[0][1:]
		args = args[1:]
		if word == "-" {
			break
		}
		for i, letter := range word {
			if strings.ContainsRune(plain, letter) {
				flags[letter] = true
				continue
			}
			if !strings.ContainsRune(valued, letter) {
				return nil, nil, nil, fmt.Errorf("unknown option -%c; see 'help'", letter)
			}
			value := word[i+1:]
			if value == "" {
				if len(args) == 0 {
					return nil, nil, nil, fmt.Errorf("option -%c needs an argument", letter)
				}
				value, args = args[0], args[1:]
			}
			values[letter] = value
			break
		}
	}
	return flags, values, args, nil
}

func unsetBuiltin(sh *Shell, args []string) int {
	flags, names, err := letters(args, "vfn")
	if err != nil {
		return sh.fail("unset", err)
	}
	for _, name := range names {
		if base, sub, ok := strings.Cut(strings.TrimSuffix(name, "]"), "["); ok && !flags['f'] {
			err = errors.Join(err, sh.unsetElement(base, sub))
			continue
		}
		if target, _ := sh.vars.get(name).Resolve(environ{sh}); target != "" && !flags['n'] && !flags['f'] {
			name = target
		}
		if !flags['f'] && (flags['v'] || sh.vars.get(name).Declared()) {
			err = errors.Join(err, sh.unset(name))
		} else if f := sh.funcs[name]; f != nil && f.isReadOnly {
			err = errors.Join(err, fmt.Errorf("cannot unset %s: it is read-only", name))
		} else if !flags['v'] {
			delete(sh.funcs, name)
		}
	}
	if err != nil {
		return min(sh.fail("unset", err), 1)
	}
	return 0
}

func (sh *Shell) unsetElement(name, sub string) error {
	if target, _ := sh.vars.get(name).Resolve(environ{sh}); target != "" {
		name = target
	}
	owner := sh.vars.owner(name)
	v := owner.writable(name, sh.vars.get(name))
	if v.Map != nil {
		if _, x, err := parseReference(name + "[" + sub + "]"); err == nil && strings.ContainsAny(sub, `$'"`) {
			if sub, err = sh.key(x); err != nil {
				return err
			}
		}
		delete(v.Map, sub)
		return sh.setWritten(owner, name, v)
	}
	elements := arrayOf(v)
	x, err := syntax.NewParser().Arithmetic(strings.NewReader(sub))
	if err != nil || x == nil {
		return fmt.Errorf("cannot read %q as a subscript", sub)
	}
	i, err := sh.index(x, &elements)
	if err != nil {
		return err
	}
	elements.remove(i)
	return sh.setWritten(owner, name, elements.variable())
}

// getoptsBuiltin takes the next option, one letter at a time; OPTIND is the next word.
func getoptsBuiltin(sh *Shell, args []string) int {
	if len(args) < 2 {
		return sh.fail("getopts", errors.New("missing option string or variable name"))
	}
	known, name, words := args[0], args[1], args[2:]
	if len(args) == 2 {
		words = sh.params
	}
	if !syntax.ValidName(name) {
		return sh.fail("getopts", fmt.Errorf("cannot use %q as a variable's name", name))
	}
	quiet := strings.HasPrefix(known, ":")
	at, err := strconv.Atoi(sh.value("OPTIND"))
	if err != nil || at < 1 {
		at = 1
	}
	place := sh.getopts
	finish := func(option string, argument *string, next, place int) int {
		sh.setString("OPTIND", strconv.Itoa(next))
		sh.getopts = place
		sh.setString(name, option)
		sh.unset("OPTARG")
		if argument != nil {
			sh.setString("OPTARG", *argument)
		}
		return 0
	}
	if at > len(words) || len(words[at-1]) < 2 || words[at-1][0] != '-' || words[at-1] == "--" {
		if at <= len(words) && words[at-1] == "--" {
			at++
		}
		finish("?", nil, min(at, len(words)+1), 0)
		return 1
	}
	word := words[at-1]
	place = min(max(place, 1), len(word)-1)
	letter := word[place : place+1]
	next, following := at, place+1
	if following == len(word) {
		next, following = at+1, 0
	}
	i := strings.Index(known, letter)
	switch {
	case i < 0 || letter == ":":
		if quiet {
			return finish("?", &letter, next, following)
		}
		if sh.value("OPTERR") != "0" {
			sh.errorf(syntax.Pos{}, "unknown option -%s", letter)
		}
		return finish("?", nil, next, following)
	case i+1 >= len(known) || known[i+1] != ':':
		return finish(letter, nil, next, following)
	case following != 0:
		value := word[following:]
		return finish(letter, &value, at+1, 0)
	case at < len(words):
		return finish(letter, &words[at], at+2, 0)
	case quiet:
		return finish(":", &letter, at+1, 0)
	}
	if sh.value("OPTERR") != "0" {
		sh.errorf(syntax.Pos{}, "option -%s needs an argument", letter)
	}
	return finish("?", nil, at+1, 0)
}

func umaskBuiltin(sh *Shell, args []string) int {
	flags, args, err := letters(args, "Sp")
	if err != nil {
		return sh.fail("umask", err)
	}
	mask := unix.Umask(0o77)
	unix.Umask(mask)
	if len(args) == 0 {
		if flags['p'] && flags['S'] {
			sh.printf("umask -S ")
		} else if flags['p'] {
			sh.printf("umask ")
		}
		if !flags['S'] {
			sh.printf("%04o\n", mask)
			return 0
		}
		show := func(bits int) string {
			s := ""
			for i, c := range "rwx" {
				if mask>>bits&(4>>i) == 0 {
					s += string(c)
				}
			}
			return s
		}
		sh.printf("u=%s,g=%s,o=%s\n", show(6), show(3), show(0))
		return 0
	}
	if sh.inline && sh.outerUmask == nil { // changesProcess cannot see into eval
		sh.outerUmask = &mask
	}
	if flags['S'] && sh.shared.Bash {
		defer umaskBuiltin(sh, []string{"-S"})
	}
	if n, err := strconv.ParseUint(args[0], 8, 12); err == nil {
		unix.Umask(int(n))
		return 0
	}
	allowed, err := symbolicMode(^mask&0o777, args[0])
	if err != nil {
		return min(sh.fail("umask", err), 1)
	}
	unix.Umask(^allowed & 0o777)
	return 0
}

// symbolicMode applies clauses like u=rwx,go-w to permissions.
func symbolicMode(mode int, clauses string) (int, error) {
	for clause := range strings.SplitSeq(clauses, ",") {
		i := strings.IndexAny(clause, "+-=")
		if i < 0 || strings.Trim(clause[:i], "ugoa") != "" {
			return 0, fmt.Errorf("cannot read %q as a mode", clauses)
		}
		who := 0
		for _, c := range clause[:i] {
			who |= map[rune]int{'u': 0o700, 'g': 0o070, 'o': 0o007, 'a': 0o777}[c]
		}
		if i == 0 {
			who = 0o777
		}
		what := 0
		for _, c := range clause[i+1:] {
			bits, ok := map[rune]int{'r': 0o444, 'w': 0o222, 'x': 0o111}[c]
			if !ok {
				return 0, fmt.Errorf("cannot read %q as a mode", clauses)
			}
			what |= bits
		}
		switch clause[i] {
		case '+':
			mode |= who & what
		case '-':
			mode &^= who & what
		default:
			mode = mode&^who | who&what
		}
	}
	return mode, nil
}

// limits are ulimit's letters: the resource, its unit in bytes, and its name.
var limits = []struct {
	letter   rune
	resource int
	unit     uint64
	name     string
}{
	{'c', unix.RLIMIT_CORE, 512, "core file size (blocks)"},
	{'d', unix.RLIMIT_DATA, 1024, "data (KiB)"},
	{'e', unix.RLIMIT_NICE, 1, "scheduling priority"},
	{'f', unix.RLIMIT_FSIZE, 512, "file size (blocks)"},
	{'i', unix.RLIMIT_SIGPENDING, 1, "pending signals"},
	{'l', unix.RLIMIT_MEMLOCK, 1024, "locked memory (KiB)"},
	{'m', unix.RLIMIT_RSS, 1024, "resident memory (KiB)"},
	{'n', unix.RLIMIT_NOFILE, 1, "open files"},
	{'q', unix.RLIMIT_MSGQUEUE, 1, "message queues (bytes)"},
	{'r', unix.RLIMIT_RTPRIO, 1, "real-time priority"},
	{'s', unix.RLIMIT_STACK, 1024, "stack (KiB)"},
	{'t', unix.RLIMIT_CPU, 1, "CPU time (seconds)"},
	{'u', unix.RLIMIT_NPROC, 1, "processes"},
	{'v', unix.RLIMIT_AS, 1024, "address space (KiB)"},
	{'x', unix.RLIMIT_LOCKS, 1, "file locks"},
}

// ulimitBuiltin takes several limits, as in `ulimit -S -c 0 -n 1024`.
func ulimitBuiltin(sh *Shell, args []string) int {
	var words []string
	var hard, soft bool // wherever they stand, they hold for all limits
	for _, arg := range args {
		if !strings.HasPrefix(arg, "-") {
			words = append(words, arg)
			continue
		}
		hard, soft = hard || strings.Contains(arg, "H"), soft || strings.Contains(arg, "S")
		option := strings.TrimRight(arg, "0123456789") // as in -n1024
		if option == "-" || strings.Trim(option, "HS") != "-" {
			words = append(words, option)
		}
		if option != arg {
			words = append(words, arg[len(option):])
		}
	}
	for {
		flags, rest, err := letters(words, "HSacdefilmnqrstuvx")
		if err != nil {
			return sh.fail("ulimit", err)
		}
		flags['H'], flags['S'] = hard, soft
		status := sh.limit(flags, rest)
		if status != 0 || len(rest) < 2 || !strings.HasPrefix(rest[1], "-") {
			return status
		}
		words = rest[1:]
	}
}

// limit prints the chosen limits, or sets them to the first argument.
func (sh *Shell) limit(flags map[rune]bool, args []string) int {
	chosen := 0
	for _, l := range limits {
		if flags[l.letter] {
			chosen++
		}
	}
	for _, l := range limits {
		if !flags['a'] && !flags[l.letter] && (chosen > 0 || l.letter != 'f') {
			continue
		}
		if l.unit == 512 && !sh.opts[posix] { // bash has larger blocks than POSIX
			l.unit = 1024
		}
		var r unix.Rlimit
		if err := unix.Getrlimit(l.resource, &r); err != nil {
			return sh.fail("ulimit", err)
		}
		if len(args) == 0 {
			value := r.Cur
			if flags['H'] {
				value = r.Max
			}
			text := "unlimited"
			if value != unix.RLIM_INFINITY {
				text = strconv.FormatUint(value/l.unit, 10)
			}
			if flags['a'] || chosen > 1 {
				sh.printf("-%c  %-34s %s\n", l.letter, l.name, text)
			} else {
				sh.printf("%s\n", text)
			}
			continue
		}
		value, isNamed := map[string]uint64{"unlimited": unix.RLIM_INFINITY, "hard": r.Max, "soft": r.Cur}[args[0]]
		if !isNamed {
			n, err := strconv.ParseUint(args[0], 10, 50)
			if err != nil {
				return sh.fail("ulimit", fmt.Errorf("cannot read %q as a limit: use a number or 'unlimited'", args[0]))
			}
			value = n * l.unit
		}
		if flags['S'] || !flags['H'] {
			r.Cur = value
		}
		if flags['H'] || !flags['S'] {
			r.Max = value
		}
		if err := unix.Setrlimit(l.resource, &r); err != nil {
			return min(sh.fail("ulimit", fmt.Errorf("cannot set %s: %w", l.name, err)), 1)
		}
	}
	return 0
}
