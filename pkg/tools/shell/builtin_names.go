package shell

import (
	"errors"
	"fmt"
	"iter"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// This file holds the builtins about what names mean: type, command, alias.

func aliasBuiltin(sh *Shell, args []string) int {
	status := 0
	if len(args) > 0 && (args[0] == "-p" || args[0] == "--") {
		args = args[1:]
	}
	if len(args) == 0 {
		args = sortedKeys(sh.alias)
	}
	for _, arg := range args {
		name, value, set := strings.Cut(arg, "=")
		if set {
			sh.alias[name] = value
		} else if value, ok := sh.alias[name]; ok {
			sh.printf("alias %s=%s\n", name, singleQuote(value))
		} else {
			sh.errorf(syntax.Pos{}, "alias: cannot find %s", name)
			status = 1
		}
	}
	return status
}

func unaliasBuiltin(sh *Shell, args []string) int {
	flags, names, err := letters(args, "a")
	if err != nil {
		return sh.fail("unalias", err)
	}
	if flags['a'] {
		clear(sh.alias)
	}
	status := 0
	for _, name := range names {
		if _, ok := sh.alias[name]; !ok {
			sh.errorf(syntax.Pos{}, "unalias: cannot find %s", name)
			status = 1
		}
		delete(sh.alias, name)
	}
	return status
}

// meanings yields what a command's name can be, in the order of precedence: the kind and, for a
// program or alias, where or what.
func (sh *Shell) meanings(name string) iter.Seq2[string, string] {
	return func(yield func(kind, detail string) bool) {
		if value, ok := sh.alias[name]; ok && !yield("alias", value) {
			return
		}
		if syntax.IsKeyword(name) && !yield("keyword", "") {
			return
		}
		if sh.funcs[name] != nil && !yield("function", "") {
			return
		}
		if isBuiltin(name) && !yield("builtin", "") {
			return
		}
		for _, dir := range strings.Split(sh.value("PATH"), ":") {
			path, err := sh.findIn(dir, name)
			if err == nil && !yield("file", path) || strings.Contains(name, "/") {
				return
			}
		}
	}
}

// meaning returns the first of meanings, or no kind.
func (sh *Shell) meaning(name string) (kind, detail string) {
	for kind, detail := range sh.meanings(name) {
		return kind, detail
	}
	return "", ""
}

func (sh *Shell) describe(name, kind, detail string) bool {
	switch kind {
	case "":
		sh.errorf(syntax.Pos{}, "cannot find %s", name)
		return false
	case "alias":
		sh.printf("%s is an alias for %s\n", name, detail)
	case "keyword":
		sh.printf("%s is a shell keyword\n", name)
	case "function":
		sh.printf("%s is a function\n%s() %s\n", name, name, functionBody(sh.funcs[name]))
	case "builtin":
		sh.printf("%s is a shell builtin\n", name)
	default:
		sh.printf("%s is %s\n", name, detail)
	}
	return true
}

func typeBuiltin(sh *Shell, args []string) int {
	flags, names, err := letters(args, "aftpP")
	if err != nil {
		return sh.fail("type", err)
	}
	status, isTerse := 0, flags['t'] || flags['p'] || flags['P']
	for _, name := range names {
		found := false
		for kind, detail := range sh.meanings(name) {
			switch {
			case flags['P'] && kind != "file", flags['f'] && kind == "function":
				continue
			case !isTerse:
				sh.describe(name, kind, detail)
			case flags['t']:
				sh.printf("%s\n", kind)
			case kind == "file":
				sh.printf("%s\n", detail)
			}
			found = true
			if !flags['a'] {
				break
			}
		}
		if !found && isTerse {
			status = 1
		} else if !found {
			sh.describe(name, "", "")
			status = sh.unknownName()
		}
	}
	return status
}

func commandBuiltin(sh *Shell, args []string) int {
	flags, words, err := letters(args, "vVp")
	switch {
	case err != nil:
		return sh.fail("command", err)
	case len(words) == 0:
		return 0
	case flags['V']:
		found := false
		for _, name := range words {
			kind, detail := sh.meaning(name)
			found = sh.describe(name, kind, detail) || found
		}
		return truth(found)
	case flags['v']:
		status := sh.unknownName()
		for _, name := range words {
			switch kind, detail := sh.meaning(name); kind {
			case "":
				continue
			case "alias":
				sh.printf("alias %s=%s\n", name, singleQuote(detail))
			case "file":
				sh.printf("%s\n", detail)
			default:
				sh.printf("%s\n", name)
			}
			status = 0
		}
		return status
	}
	if flags['p'] {
		path := sh.vars
		sh.vars = &scope{parent: path, kind: commandScope}
		defer func() { sh.vars = path }()
		sh.vars.set("PATH", stringVariable("/usr/sbin:/usr/bin:/sbin:/bin"))
	}
	if run := builtin(words[0]); run != nil {
		defer func(guarded bool) { sh.guarded = guarded }(sh.guarded)
		sh.guarded = true
		return run(sh, words[1:])
	}
	sh.program(syntax.Pos{}, words)
	return sh.status
}

func builtinBuiltin(sh *Shell, args []string) int {
	if len(args) == 0 {
		return 0
	}
	run := builtin(args[0])
	if run == nil {
		return sh.fail("builtin", fmt.Errorf("%s is not a builtin", args[0]))
	}
	return run(sh, args[1:])
}

func historyBuiltin(sh *Shell, args []string) int {
	if sh.History == nil {
		return sh.fail("history", errors.New("cannot list it: this shell is not interactive"))
	}
	lines := sh.History()
	n, ok := sh.number("history", args, len(lines))
	if !ok {
		return 2
	}
	for i := max(0, len(lines)-n); i < len(lines); i++ {
		sh.printf("%5d  %s\n", i+1, lines[i])
	}
	return 0
}

// unknownName is the exit code of `type` and `command -v` for a name that means nothing.
func (sh *Shell) unknownName() int {
	if sh.shared.Bash {
		return 1
	}
	return 127
}

func hashBuiltin(sh *Shell, args []string) int {
	flags, names, err := letters(args, "drt")
	if err != nil {
		return sh.fail("hash", err)
	}
	status := 0
	for _, name := range names {
		if kind, path := sh.meaning(name); kind == "file" && flags['t'] {
			sh.printf("%s\n", path)
		} else if kind == "" {
			sh.errorf(syntax.Pos{}, "hash: cannot find %s", name)
			status = 1
		}
	}
	return status
}
