package shell

import (
	"mvdan.cc/sh/v3/syntax"
)

// A hook is a trap on an event of the script: a failure, a return, or the start of a command.
func isHook(name string) bool { return name == "ERR" || name == "RETURN" || name == "DEBUG" }

// passesOn reports whether functions and subshells inherit a trap.
func (sh *Shell) passesOn(name string) bool {
	if name == "ERR" {
		return sh.opts[errtrace]
	}
	return isHook(name) && sh.opts[functrace]
}

// hideHooks removes those that a function does not inherit, and returns them.
func (sh *Shell) hideHooks() (hidden traps) {
	for name, action := range sh.traps {
		if !isHook(name) || sh.passesOn(name) {
			continue
		}
		if hidden == nil {
			hidden = traps{}
		}
		hidden[name] = action
		delete(sh.traps, name)
	}
	return hidden
}

// restoreHooks keeps those that the function has set.
func (sh *Shell) restoreHooks(hidden traps) {
	for name, action := range hidden {
		if _, replaced := sh.traps[name]; !replaced {
			sh.traps[name] = action
		}
	}
}

// runHook does nothing within RETURN and DEBUG, which would trigger each other forever.
func (sh *Shell) runHook(name string) {
	isNested := sh.trap.name == "RETURN" || sh.trap.name == "DEBUG"
	if sh.flow != exiting && !isNested {
		sh.runTrap(name)
	}
}

// runDebugHook reports whether the command is still to run.
func (sh *Shell) runDebugHook(cm syntax.Command) bool {
	if sh.traps["DEBUG"] == "" || !ownStatus(cm) {
		return true
	}
	switch cm.(type) {
	case *syntax.FuncDecl, *syntax.Subshell:
	default:
		sh.runHook("DEBUG")
	}
	return sh.flow == onward
}

func callerBuiltin(sh *Shell, args []string) int {
	n, ok := sh.number("caller", args, 0)
	if !ok || n < 0 {
		return 2
	}
	if n >= len(sh.frames) {
		return 1
	}
	at := len(sh.frames) - 1 - n
	from := frame{name: "main", source: sh.name}
	switch {
	case at > 0:
		from = sh.frames[at-1]
	case sh.shared.noScript && len(args) > 0:
		return 1
	case sh.shared.noScript:
		from.source = "NULL"
	}
	if len(args) == 0 {
		sh.printf("%d %s\n", sh.frames[at].line, from.source)
	} else {
		sh.printf("%d %s %s\n", sh.frames[at].line, from.name, from.source)
	}
	return 0
}
