// Package shell runs shell programs: POSIX sh, and the parts of bash that people type
// without thinking (arrays, [[ ]], local, <<<, process substitution). It parses with
// mvdan.cc/sh, and expands and executes by itself, because that library's own
// interpreter has no file descriptors above 2, no signal traps, no process ids for
// background jobs and no job control, and scripts on a server need them.
//
// A subshell that the shell waits for (a pipeline's element, "$(...)") is a goroutine
// with its own variables, folder and descriptors: Go cannot fork. Whatever outlives its
// statement, or changes the process (ulimit, traps), is a real process: see fork.go.
//
// The applet sh is its only caller; line editing is package lineedit.
package shell

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/corebox-os/corebox/pkg/base/posixre"
	"github.com/corebox-os/corebox/pkg/tools/chars"
	"github.com/corebox-os/corebox/pkg/tools/concat"
	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// A Config is what a shell starts with.
type Config struct {
	Name   string   // $0, and the name that errors begin with
	Params []string // $1 and on
	Env    []string // "name=value" of the variables to export
	Bash   bool     // follow bash where it departs from POSIX

	// Prompts says that the shell will prompt for its commands. $- then has an i, also in the profile.
	Prompts bool

	// Nearest returns which of the known program names was meant by name, or "".
	// It may be nil.
	Nearest func(name string, known []string) string
}

// A Shell is one shell execution environment (POSIX, 2.12).
type Shell struct {
	joiner   concat.Joiner
	cursor   chars.Cursor
	patterns map[string]pattern // compiled lately, by their source
	regexps  map[regexpSource]*posixre.Regexp

	// History returns the lines typed so far; nil when nobody types.
	History func() []string

	shared *shared // the same for a shell and its subshells
	name   string
	params []string
	vars   *scope
	funcs  map[string]*function
	alias  map[string]string
	dir    string
	files  []*file // by descriptor; nil is closed
	opts   options
	traps  traps
	jobs   *jobs
	dirs   []string // pushd's, the latest first; the current one is not among them

	status           int  // $?
	flow             flow // anything but onward unwinds the statements being run
	levels           int  // loops left to unwind for breaking and continuing
	tested           int  // above 0 a failure is being looked at and -e does not apply
	loops            int
	calls            int    // functions being called
	sourced          int    // files being sourced
	substituted      int    // exit code of the last command substitution
	inline           bool   // a subshell that is a goroutine
	processDir       string // in such a subshell, the working directory of the process
	replaceable      bool   // nothing follows the statement: its program may replace the shell
	group            *group
	substitutedFiles []int // descriptors of <(...), open until their statement ends
	getopts          int   // place within a word of several options
	calculating      int   // depth of values that are expressions

	pipeStatus   []int        // PIPESTATUS
	line         uint         // LINENO
	linePinned   bool         // in eval and traps, whose own line numbers mean nothing
	current      *syntax.Stmt // BASH_COMMAND
	seconds      int          // SECONDS at secondsSince
	secondsSince time.Time
	lastArg      string  // $_
	frames       []frame // functions being called and files being sourced, the innermost last
	trap         runningTrap
	outerTraps   traps  // what $(trap) lists until the subshell sets its own
	evaluating   int    // depth of eval and source
	writeError   error  // of the running builtin, on standard output
	outerUmask   *int   // what an inline subshell has to restore
	savedOptions []bool // what `local -` restores when the function returns
	guarded      bool   // under `command`, where the error of a special builtin is not fatal
}

// shared is what there is once in a process.
type shared struct {
	Config
	pid         int // $$: of the first shell, also in its subshells
	interactive bool
	noScript    bool        // see WithoutScript
	tty         *os.File    // the terminal, when there is job control
	interrupted atomic.Bool // ^C came while no program was in the foreground
	signals     *signals
}

// flow says how the statements being run go on.
type flow uint8

const (
	onward flow = iota
	breaking
	continuing
	returning
	exiting
	abandoning // back to the prompt
)

// New returns a shell with the process's own folder and descriptors.
func New(c Config) *Shell {
	sh := &Shell{
		shared: &shared{Config: c, pid: os.Getpid(), signals: newSignals()},
		name:   c.Name, params: c.Params,
		funcs: map[string]*function{}, alias: map[string]string{},
		files: inheritedFiles(make([]*file, 10)), traps: traps{}, jobs: &jobs{}, secondsSince: time.Now(),
	}
	sh.vars = newVars(c.Env)
	sh.importFunctions(c.Env)
	sh.opts[posix] = !c.Bash
	sh.Defaults(map[string]string{"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"})
	sh.dir = workingDir(sh.vars.get("PWD").Str)
	sh.vars.set("PWD", expand.Variable{Set: true, Exported: true, Kind: expand.String, Str: sh.dir})
	return sh
}

// workingDir is the current folder, by the name that leads through symlinks when there
// is one.
func workingDir(pwd string) string {
	var here, named unix.Stat_t
	if strings.HasPrefix(pwd, "/") && unix.Stat(".", &here) == nil && unix.Stat(pwd, &named) == nil &&
		here.Dev == named.Dev && here.Ino == named.Ino {
		return pwd
	}
	dir, err := unix.Getwd()
	if err != nil {
		return "/"
	}
	return dir
}

// subshell returns a copy that changes nothing in sh. It may run in another goroutine
// for as long as sh waits for it.
func (sh *Shell) subshell() *Shell {
	sub := *sh
	sub.vars = &scope{parent: sh.vars, kind: subshellScope}
	sub.funcs, sub.alias = copyOf(sh.funcs), copyOf(sh.alias)
	sub.files = retain(sh.files)
	sub.traps, sub.outerTraps = sh.traps.inherited(), sh.traps
	for name, action := range sh.traps {
		if sh.passesOn(name) {
			sub.traps[name] = action
		}
	}
	sub.jobs = &jobs{list: slices.Clone(sh.jobs.list), pid: sh.jobs.pid}
	sub.frames, sub.substitutedFiles = slices.Clone(sh.frames), nil
	sub.dirs = slices.Clone(sh.dirs)
	sub.outerUmask = nil
	sub.joiner, sub.regexps, sub.patterns = concat.Joiner{}, nil, nil
	if !sh.inline {
		sub.processDir = sh.dir
	}
	sub.inline, sub.replaceable = true, false
	return &sub
}

func copyOf[V any](m map[string]V) map[string]V {
	c := make(map[string]V, len(m))
	maps.Copy(c, m)
	return c
}

// finish ends a subshell: its exit trap runs, its files are closed.
func (sh *Shell) finish() int {
	sh.runExitTrap()
	if sh.outerUmask != nil {
		unix.Umask(*sh.outerUmask)
	}
	release(sh.files)
	sh.files = nil
	return sh.status
}

// Exit ends the shell and returns the exit code for the process.
func (sh *Shell) Exit() int {
	if !sh.shared.interactive {
		sh.runTraps()
	}
	sh.runExitTrap()
	return sh.status
}

// Exited reports whether the shell was told to end.
func (sh *Shell) Exited() bool { return sh.flow == exiting }

// errorf prints an error under the shell's name, with the line for a script's sake.
func (sh *Shell) errorf(pos syntax.Pos, format string, args ...any) {
	where := sh.name
	if sh.name != "sh" && sh.name != "bash" && pos.IsValid() {
		where = fmt.Sprintf("%s: line %d", sh.name, pos.Line())
	}
	sh.write(2, where+": "+fmt.Sprintf(format, args...)+"\n")
}

// fatalf is an error that ends a script; a person is back at the prompt (POSIX, 2.8.1).
func (sh *Shell) fatalf(pos syntax.Pos, format string, args ...any) {
	sh.errorf(pos, format, args...)
	sh.status = 2
	if sh.shared.Bash {
		sh.status = 1
	}
	sh.flow = exiting
	if sh.shared.interactive && !sh.inline {
		sh.flow = abandoning
	}
}

// path resolves a file name against the shell's folder, which in a subshell is not the
// process's. The name is not cleaned: "link/.." is not ".".
func (sh *Shell) path(name string) string {
	if strings.HasPrefix(name, "/") || name == "" || !sh.inline {
		return name
	}
	return sh.dir + "/" + name
}

// specialf is the error of a special builtin, which POSIX makes fatal and bash does not.
// It returns the exit code.
func (sh *Shell) specialf(pos syntax.Pos, format string, args ...any) int {
	if !sh.opts[posix] || sh.guarded {
		sh.errorf(pos, format, args...)
		sh.status = 1
	} else {
		sh.fatalf(pos, format, args...)
	}
	return sh.status
}

// failed reports the error of a command. An error in an expansion also ends a script.
func (sh *Shell) failed(pos syntax.Pos, err error, status int) {
	if errors.As(err, new(expansionError)) {
		sh.fatalf(pos, "%v", err)
		return
	}
	sh.errorf(pos, "%v", err)
	sh.status = status
}
