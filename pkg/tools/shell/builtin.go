package shell

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/syntax"
)

var (
	builtinsOnce  sync.Once
	builtinsTable map[string]command
)

// builtins are the commands that only the shell itself can do, and those that scripts
// call too often to start a program for. The help is what `help` prints.
func builtins() map[string]command {
	builtinsOnce.Do(func() { builtinsTable = makeBuiltins() })
	return builtinsTable
}

func makeBuiltins() map[string]command {
	return map[string]command{
		".":         {(*Shell).sourceBuiltin, true, ". FILE [ARG...]: run a file's commands in this shell"},
		":":         {succeed, true, ": [ARG...]: do nothing, and return 0"},
		"[":         {bracketBuiltin, false, "[ EXPRESSION ]: test a condition; see 'test --help'"},
		"alias":     {aliasBuiltin, false, "alias [-p] [NAME[=TEXT]...]: define or list aliases"},
		"bg":        {resume("bg", false), false, "bg [JOB]: resume a stopped job in the background"},
		"break":     {unwind("break", breaking), true, "break [N]: leave N loops"},
		"builtin":   {builtinBuiltin, false, "builtin NAME [ARG...]: call a builtin, not a function of its name"},
		"caller":    {callerBuiltin, false, "caller [N]: print the line, function and file of the Nth enclosing call"},
		"cd":        {cdBuiltin, false, "cd [-L|-P] [DIR|-]: change the working directory"},
		"command":   {commandBuiltin, false, "command [-v|-V|-p] NAME [ARG...]: call a program, not a function; -v says what NAME is"},
		"compgen":   {compgenBuiltin, false, "compgen [-abcdefv] [-A KIND] [-G GLOB] [-W WORDS] [PREFIX]: list the names that begin with PREFIX"},
		"continue":  {unwind("continue", continuing), true, "continue [N]: start the next iteration of the Nth loop"},
		"declare":   {declareBuiltin("declare"), false, "declare [-aAfFgilnprux] [NAME[=VALUE]...]: set variables and their attributes"},
		"dirs":      {dirsBuiltin, false, "dirs [-clpv] [+N|-N]: print or clear the directory stack"},
		"disown":    {disownBuiltin, false, "disown [-ahr] [JOB...]: remove jobs from the job table, so that they outlive the shell"},
		"echo":      {echoBuiltin, false, "echo [-n] [-e] [ARG...]: print words"},
		"eval":      {(*Shell).evalBuiltin, true, "eval [ARG...]: run the arguments as a command"},
		"exec":      {(*Shell).execBuiltin, true, "exec [-cl] [-a NAME] [COMMAND [ARG...]]: replace the shell with a program; without one, keep the redirections"},
		"exit":      {exitBuiltin, true, "exit [CODE]: exit the shell"},
		"export":    {declareBuiltin("export"), true, "export [-n] [NAME[=VALUE]...]: export variables to the environment"},
		"false":     {func(*Shell, []string) int { return 1 }, false, "false: do nothing, and return 1"},
		"fg":        {resume("fg", true), false, "fg [JOB]: bring a job to the foreground"},
		"getopts":   {getoptsBuiltin, false, "getopts LETTERS NAME [ARG...]: parse a script's options"},
		"hash":      {hashBuiltin, false, "hash [-drt] [NAME...]: check that commands exist; their paths are never cached"},
		"help":      {helpBuiltin, false, "help [NAME...]: list the builtins"},
		"history":   {historyBuiltin, false, "history [N]: list the last command lines"},
		"jobs":      {jobsBuiltin, false, "jobs [-l|-p] [-r|-s] [JOB...]: list background and stopped jobs"},
		"kill":      {killBuiltin, false, "kill [-SIGNAL] PID|JOB...: send a signal; -l lists them"},
		"let":       {letBuiltin, false, "let EXPRESSION...: evaluate arithmetic"},
		"local":     {declareBuiltin("local"), false, "local [-] [NAME[=VALUE]...]: declare variables of a function"},
		"logout":    {exitBuiltin, false, "logout: exit the shell"},
		"mapfile":   {mapfileBuiltin, false, "mapfile [-t] [-d C] [-n COUNT] [-s SKIP] [-O INDEX] [-u FD] [-C COMMAND [-c N]] [NAME]: read lines into an array"},
		"popd":      {popdBuiltin, false, "popd [+N|-N]: return to the directory before pushd"},
		"printf":    {printfBuiltin, false, "printf [-v NAME] FORMAT [ARG...]: format and print the arguments"},
		"pushd":     {pushdBuiltin, false, "pushd [DIR|+N|-N]: change directory and push the old one on the stack"},
		"pwd":       {pwdBuiltin, false, "pwd [-L|-P]: print the working directory"},
		"read":      {readBuiltin, false, "read [-r] [-s] [-p PROMPT] [-t SECONDS] [-n|-N N] [-d C] [-u FD] [-e [-i DEFAULT]] [-a] [NAME...]: read a line"},
		"readarray": {mapfileBuiltin, false, "readarray: the same as mapfile"},
		"readonly":  {declareBuiltin("readonly"), true, "readonly [-f] [NAME[=VALUE]...]: make variables or functions read-only"},
		"return":    {returnBuiltin, true, "return [CODE]: leave a function or a sourced file"},
		"set":       {(*Shell).setBuiltin, true, "set [-aCEefmnPTuvx] [-o NAME] [--] [ARG...]: set options and $1, $2, ..."},
		"shift":     {shiftBuiltin, true, "shift [N]: drop the first N of $1, $2, ..."},
		"shopt":     {(*Shell).shoptBuiltin, false, "shopt [-s|-u] [-opq] [NAME...]: set shell options, such as nullglob"},
		"source":    {(*Shell).sourceBuiltin, true, "source FILE [ARG...]: run a file's commands in this shell"},
		"test":      {testBuiltin, false, "test EXPRESSION: test a condition; see 'test --help'"},
		"times":     {timesBuiltin, true, "times: print the CPU time used so far"},
		"trap":      {(*Shell).trapBuiltin, true, "trap [ACTION|-] SIGNAL|EXIT|ERR|RETURN|DEBUG...: run a command on a signal"},
		"true":      {succeed, false, "true: do nothing, and return 0"},
		"type":      {typeBuiltin, false, "type [-af] [-t|-p|-P] NAME...: show whether a name is an alias, a builtin, a function or a program"},
		"typeset":   {declareBuiltin("typeset"), false, "typeset: the same as declare"},
		"ulimit":    {ulimitBuiltin, false, "ulimit [-HSa] [-cdefilmnqrstuvx [LIMIT]]: show or set resource limits"},
		"umask":     {umaskBuiltin, false, "umask [-S] [MODE]: show or set the file creation mask"},
		"unalias":   {unaliasBuiltin, false, "unalias [-a] [NAME...]: drop aliases"},
		"unset":     {unsetBuiltin, true, "unset [-v|-f] NAME...: unset variables or functions"},
		"wait":      {waitBuiltin, false, "wait [-fn] [-p NAME] [PID|JOB...]: wait for background jobs"},
	}
}

// A command is a builtin. A special one ends a script when it fails to redirect, and
// keeps the assignments before it (POSIX, 2.14).
type command struct {
	run     func(*Shell, []string) int
	special bool
	help    string
}

func builtin(name string) func(*Shell, []string) int { return builtins()[name].run }
func specialBuiltin(name string) bool                { return builtins()[name].special }
func builtinNames() []string                         { return sortedKeys(builtins()) }
func isBuiltin(name string) bool                     { return builtin(name) != nil }
func sortedKeys[V any](m map[string]V) []string      { return slices.Sorted(maps.Keys(m)) }
func succeed(*Shell, []string) int                   { return 0 }
func singleQuote(s string) string                    { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

// fail prints a builtin's error and returns the code for wrong use.
func (sh *Shell) fail(name string, err error) int {
	sh.errorf(syntax.Pos{}, "%s: %v", name, err)
	return 2
}

// letters takes a builtin's options, which are single letters without arguments.
func letters(args []string, known string) (map[rune]bool, []string, error) {
	flags, _, rest, err := lettersWithValues(args, known, "")
	return flags, rest, err
}

// afterDashes drops a "--" before the operands.
func afterDashes(args []string) []string {
	if len(args) > 0 && args[0] == "--" {
		return args[1:]
	}
	return args
}

// number reads the one operand of exit, return, break and shift.
func (sh *Shell) number(name string, args []string, or int) (int, bool) {
	args = afterDashes(args)
	if len(args) == 0 {
		return or, true
	}
	n, err := strconv.Atoi(args[0])
	if err != nil {
		sh.fatalf(syntax.Pos{}, "%s: cannot read %q as a number", name, args[0])
		return 2, false
	}
	return n, true
}

func exitBuiltin(sh *Shell, args []string) int {
	status := sh.status
	if sh.trap.name == "EXIT" || sh.trap.name != "" && sh.opts[posix] {
		status = sh.trap.status
	}
	n, _ := sh.number("exit", args, status)
	sh.status, sh.flow = n&0xff, exiting
	return sh.status
}

func returnBuiltin(sh *Shell, args []string) int {
	if sh.calls == 0 && sh.sourced == 0 && sh.shared.Bash { // scripts test for being sourced with this
		return sh.fail("return", errors.New("can only return from a function or a sourced script"))
	}
	status := sh.status
	if sh.trap.name != "" && sh.trap.depth == len(sh.frames) {
		status = sh.trap.status
	}
	if n, ok := sh.number("return", args, status); ok {
		sh.status, sh.flow = n&0xff, returning
		if sh.calls == 0 && sh.sourced == 0 {
			sh.flow = exiting
		}
	}
	return sh.status
}

func unwind(name string, how flow) func(*Shell, []string) int {
	return func(sh *Shell, args []string) int {
		n, ok := sh.number(name, args, 1)
		if ok && n < 1 {
			sh.fatalf(syntax.Pos{}, "%s: cannot leave %d loops", name, n)
		} else if ok && sh.loops > 0 {
			sh.flow, sh.levels = how, min(n, sh.loops)
		}
		return 0
	}
}

func shiftBuiltin(sh *Shell, args []string) int {
	n, ok := sh.number("shift", args, 1)
	if !ok {
		return 2
	}
	if n < 0 || n > len(sh.params) {
		if sh.shared.Bash && n > 0 {
			return 1
		}
		return sh.specialf(syntax.Pos{}, "shift: cannot shift %d of %d parameters", n, len(sh.params))
	}
	sh.params = sh.params[n:]
	return 0
}

func (sh *Shell) evalBuiltin(args []string) int {
	return sh.nested(func() { sh.runText(strings.Join(afterDashes(args), " ")) })
}

// nested runs source within a running statement.
func (sh *Shell) nested(run func()) int {
	if sh.evaluating >= deepestCall {
		sh.fatalf(syntax.Pos{}, "cannot nest calls more than %d deep", deepestCall)
		return 2
	}
	replaceable := sh.replaceable
	sh.replaceable = false
	sh.evaluating++
	run()
	sh.evaluating--
	sh.replaceable = replaceable
	return sh.status
}

// evaluate runs an alias that is more than a list of words.
func (sh *Shell) evaluate(source string, redirs []*syntax.Redirect) {
	saved, err := sh.redirect(redirs)
	if err != nil {
		sh.errorf(syntax.Pos{}, "%v", err)
		sh.status = 1
		return
	}
	defer sh.restore(saved)
	alias := sh.alias
	sh.alias = map[string]string{} // it may use its own name
	sh.nested(func() { sh.runText(source) })
	maps.Copy(alias, sh.alias)
	sh.alias = alias
}

func (sh *Shell) sourceBuiltin(args []string) int {
	args = afterDashes(args)
	if len(args) == 0 {
		return sh.fail(".", errors.New("missing file name"))
	}
	path := args[0]
	if !strings.Contains(path, "/") {
		path = sh.findScript(path)
	}
	f, err := sh.open(path, unix.O_RDONLY)
	if err != nil {
		return sh.specialf(syntax.Pos{}, "%v", err)
	}
	var text bytes.Buffer
	err = copyFrom(&text, f.fd)
	if f.release(); err != nil {
		return sh.specialf(syntax.Pos{}, "cannot read %s: %v", args[0], err)
	}
	defer sh.enter("source", path)()
	params := sh.params
	if len(args) > 1 {
		sh.params = args[1:]
	}
	sh.sourced++
	status := sh.nested(func() { sh.Run(&text) })
	sh.sourced--
	if len(args) > 1 {
		sh.params = params
	}
	if sh.flow == returning {
		sh.flow = onward
	}
	sh.runHook("RETURN")
	return status
}

// findScript looks for a file to source along PATH, then here.
func (sh *Shell) findScript(name string) string {
	for _, dir := range strings.Split(sh.value("PATH"), ":") {
		if info, err := os.Stat(sh.path(dir + "/" + name)); err == nil && info.Mode().IsRegular() {
			return dir + "/" + name
		}
	}
	return name
}

// processName returns argument 0 for `exec -a`. Its last element selects the applet, so for one it is NAME/APPLET.
func (sh *Shell) processName(name, path string) string {
	own, _ := os.Stat(self) // a missing file is the same as no other
	program, _ := os.Stat(sh.path(path))
	applet := filepath.Base(path)
	if !os.SameFile(own, program) || applet == "corebox" || applet == filepath.Base(strings.TrimPrefix(name, "-")) {
		return name
	}
	return name + "/" + applet
}

func (sh *Shell) execBuiltin(args []string) int {
	flags, values, args, err := lettersWithValues(args, "cl", "a")
	if err != nil {
		return sh.fail("exec", err)
	}
	if len(args) == 0 {
		return 0
	}
	path, err := sh.find(args[0])
	if err != nil {
		sh.status = sh.notFound(syntax.Pos{}, args[0], err)
		if !sh.shared.interactive {
			sh.flow = exiting
		}
		return sh.status
	}
	if name := values['a']; name != "" {
		args[0] = sh.processName(name, path)
	}
	if flags['l'] {
		args[0] = "-" + args[0]
	}
	if flags['c'] {
		sh.vars, sh.funcs = newVars(nil), map[string]*function{}
	}
	if sh.inline {
		sh.traps = traps{}
		sh.runProgram(syntax.Pos{}, path, args)
	} else {
		sh.replace(syntax.Pos{}, path, args)
	}
	sh.flow = exiting
	return sh.status
}

func helpBuiltin(sh *Shell, args []string) int {
	status := 0
	if len(args) == 0 {
		for _, name := range sortedKeys(builtins()) {
			sh.write(1, builtins()[name].help+"\n")
		}
		sh.write(1, "Every other command is a program: 'corebox --list' lists them, 'NAME --help' explains one.\n")
	}
	for _, name := range args {
		if c, ok := builtins()[name]; ok {
			sh.write(1, c.help+"\n")
		} else {
			status = sh.fail("help", fmt.Errorf("%s is not a builtin; try '%s --help'", name, name))
		}
	}
	return min(status, 1)
}
