package shell

import (
	"cmp"
	"fmt"
	"strconv"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

func mapfileBuiltin(sh *Shell, args []string) int {
	flags, values, names, err := lettersWithValues(args, "t", "dnsOuCc")
	if err != nil {
		return sh.fail("mapfile", err)
	}
	if err := sh.mapfile(append(names, "MAPFILE")[0], flags['t'], values); err != nil {
		return min(sh.fail("mapfile", err), 1)
	}
	return 0
}

func (sh *Shell) mapfile(name string, trims bool, values map[rune]string) error {
	if !syntax.ValidName(name) {
		return fmt.Errorf("cannot use %q as a variable's name", name)
	}
	if target, _ := sh.vars.get(name).Resolve(environ{sh}); target != "" {
		name = target
	}
	if sh.vars.get(name).Kind == expand.Associative {
		return fmt.Errorf("cannot read into %s: it is an associative array", name)
	}
	limit, skip, origin, quantum := 0, 0, 0, 5000
	for letter, number := range map[rune]*int{'n': &limit, 's': &skip, 'O': &origin, 'c': &quantum} {
		text, given := values[letter]
		if !given {
			continue
		}
		n, err := strconv.ParseUint(text, 10, 31)
		if err != nil || letter == 'c' && n == 0 {
			return fmt.Errorf("cannot use %q as the number of -%c", text, letter)
		}
		*number = int(n)
	}
	restore, err := sh.readFrom(cmp.Or(values['u'], "0"))
	if err != nil {
		return err
	}
	defer restore()
	delimiter := "\n"
	if d, given := values['d']; given {
		delimiter = d[:min(len(d), 1)]
	}
	elements := arrayOf(expand.Variable{})
	if _, keeps := values['O']; keeps {
		elements = arrayOf(unshared(sh.vars.get(name)))
	}
	for i, more := -skip, true; more && (limit == 0 || i < limit); i++ {
		var line string
		line, more = sh.readLine((delimiter + "\x00")[0], -1, true)
		if i < 0 || !more && line == "" {
			continue
		}
		if more && !trims {
			line += delimiter
		}
		if callback := values['C']; callback != "" && (i+1)%quantum == 0 {
			sh.evalBuiltin([]string{callback, strconv.Itoa(origin + i), singleQuote(line)})
		}
		elements.put(origin+i, line)
	}
	return environ{sh}.Set(name, elements.variable())
}
