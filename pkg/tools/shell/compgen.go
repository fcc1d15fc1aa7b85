package shell

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// compgenBuiltin has the options with which scripts list names and test for matching files.
func compgenBuiltin(sh *Shell, args []string) int {
	flags, values, operands, err := lettersWithValues(args, "abcdefv", "AGW")
	if err != nil {
		return sh.fail("compgen", err)
	}
	if kind, given := values['A']; given {
		letter, known := map[string]rune{
			"alias": 'a', "builtin": 'b', "command": 'c', "directory": 'd', "export": 'e', "file": 'f', "function": 'F', "variable": 'v',
		}[kind]
		if !known {
			return sh.fail("compgen", fmt.Errorf("cannot list names of the kind %q", kind))
		}
		flags[letter] = true
	}
	prefix := append(operands, "")[0]
	var names []string
	for _, letter := range slices.Sorted(maps.Keys(flags)) {
		names = append(names, sh.namesOf(letter, prefix)...)
	}
	names = append(names, splitLine(values['W'], sh.separators(), -1, false)...)
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" || !strings.HasPrefix(name, prefix) })
	if pattern := values['G']; pattern != "" {
		names = append(names, sh.glob("", strings.Split(pattern, "/"))...)
	}
	for _, name := range names {
		sh.printf("%s\n", name)
	}
	return truth(len(names) > 0)
}

// namesOf takes an option of compgen, or F for functions. Files are those in the directory of prefix.
func (sh *Shell) namesOf(letter rune, prefix string) (names []string) {
	switch letter {
	case 'a':
		return sortedKeys(sh.alias)
	case 'b':
		return builtinNames()
	case 'c':
		return sh.programs()
	case 'F':
		return sortedKeys(sh.funcs)
	case 'e', 'v':
		all, vars := sh.vars.all()
		return slices.DeleteFunc(all, func(name string) bool { return !vars[name].Set || letter == 'e' && !vars[name].Exported })
	}
	dir, _ := filepath.Split(prefix)
	entries, _ := os.ReadDir(sh.path(dir + ".")) // what cannot be read has no matches
	for _, entry := range entries {
		info, err := os.Stat(sh.path(dir + entry.Name()))
		if letter == 'f' || err == nil && info.IsDir() {
			names = append(names, dir+entry.Name())
		}
	}
	return names
}
