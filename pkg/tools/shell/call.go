package shell

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/syntax"
)

// simple runs a simple command: words first, then assignments, then redirections.
func (sh *Shell) simple(pos syntax.Pos, cm *syntax.CallExpr, redirs []*syntax.Redirect) {
	words, source := sh.unalias(cm.Args)
	if source != "" {
		sh.evaluate(source, redirs)
		return
	}
	sh.substituted = 0
	args, err := sh.fields(words)
	if err != nil {
		sh.fatalf(pos, "%v", err)
	}
	if sh.flow != onward {
		return
	}
	special := len(args) > 0 && sh.funcs[args[0]] == nil && specialBuiltin(args[0]) && sh.opts[posix]
	temporary := len(args) > 0 && len(cm.Assigns) > 0 && (!special || args[0] == "exec" && len(args) > 1)
	if temporary {
		sh.vars = &scope{parent: sh.vars, kind: commandScope}
	}
	assigned := sh.assignAll(cm.Assigns, temporary)
	if assigned {
		sh.trace(cm.Assigns, args)
	}
	inner := sh.vars
	if temporary {
		sh.vars = inner.parent // the redirections do not see these variables
	}
	if !assigned {
		return
	}
	saved, err := sh.redirect(redirs)
	switch {
	case err != nil && special:
		sh.fatalf(pos, "%v", err)
	case err != nil:
		sh.failed(pos, err, 1)
	case len(args) == 0:
		sh.status, sh.lastArg = sh.substituted, ""
	case onlyRedirects(args) && sh.funcs[args[0]] == nil:
		sh.keep(saved)
		sh.status, saved = 0, nil
	default:
		outer := sh.vars
		sh.vars = inner
		sh.call(pos, args)
		sh.vars, sh.lastArg = outer, args[len(args)-1]
	}
	sh.restore(saved)
}

// onlyRedirects reports whether a command is `exec` without a program.
func onlyRedirects(args []string) bool {
	if args[0] == "command" {
		args = args[1:]
	}
	return slices.Equal(args, []string{"exec"}) || slices.Equal(args, []string{"exec", "--"})
}

// call runs a function, a builtin or a program.
func (sh *Shell) call(pos syntax.Pos, args []string) {
	if f := sh.funcs[args[0]]; f != nil {
		sh.callFunction(pos, f, args)
		return
	}
	if run := builtin(args[0]); run != nil {
		status := sh.checkOutput(args[0], run(sh, args[1:]))
		if sh.flow != exiting || args[0] == "exit" {
			sh.status = status
		}
		return
	}
	sh.program(pos, args)
}

// checkOutput fails a builtin that succeeded but could not write its output.
func (sh *Shell) checkOutput(name string, status int) int {
	err := sh.writeError
	if sh.writeError = nil; status != 0 {
		return status
	}
	return sh.printed(name, err)
}

const deepestCall = 1000

type function struct {
	body       *syntax.Stmt
	source     string // the file that defined it
	isExported bool
	isReadOnly bool
}

// A frame is a call of a function or of `source`.
type frame struct {
	name, source string
	line         uint // of the call
}

// enter pushes a frame and returns what pops it.
func (sh *Shell) enter(name, source string) (leave func()) {
	depth, line, pinned := len(sh.frames), sh.line, sh.linePinned
	sh.frames, sh.linePinned = append(sh.frames, frame{name, source, line}), false
	return func() { sh.frames, sh.line, sh.linePinned = sh.frames[:depth], line, pinned }
}

// sourceName is the file that the running code came from.
func (sh *Shell) sourceName() string {
	if n := len(sh.frames); n > 0 {
		return sh.frames[n-1].source
	}
	if sh.shared.noScript {
		return "main"
	}
	return sh.name
}

// WithoutScript says that the commands come from standard input or from -c. BASH_SOURCE is then
// empty, which is how a script that is piped to the shell finds that out.
func (sh *Shell) WithoutScript() { sh.shared.noScript = true }

func (sh *Shell) callFunction(pos syntax.Pos, f *function, args []string) {
	if sh.calls >= deepestCall {
		sh.fatalf(pos, "cannot call functions more than %d deep", deepestCall)
		return
	}
	vars, params, loops, replaceable := sh.vars, sh.params, sh.loops, sh.replaceable
	sh.vars = &scope{parent: vars, kind: functionScope}
	sh.params, sh.loops, sh.replaceable = args[1:], 0, false
	sh.calls++
	defer sh.enter(args[0], f.source)()
	hidden, outerOptions := sh.hideHooks(), sh.savedOptions
	sh.savedOptions = nil
	sh.stmt(f.body)
	sh.runHook("RETURN")
	sh.restoreHooks(hidden)
	if sh.savedOptions != nil {
		copy(sh.opts[:dotglob], sh.savedOptions)
	}
	sh.savedOptions = outerOptions
	sh.calls--
	sh.vars, sh.params, sh.loops, sh.replaceable = vars, params, loops, replaceable
	if sh.flow == returning {
		sh.flow = onward
	}
}

// unalias replaces a command's first word, and the next one after an alias that ends in
// a blank. An alias that is more than words comes back as source to run.
func (sh *Shell) unalias(words []*syntax.Word) ([]*syntax.Word, string) {
	if len(sh.alias) == 0 {
		return words, ""
	}
	seen := []string{""}
	for i := 0; i < len(words); {
		name := words[i].Lit()
		value, ok := sh.alias[name]
		if !ok || slices.Contains(seen, name) {
			break
		}
		seen = append(seen, name)
		var parsed []*syntax.Word
		for word, err := range syntax.NewParser().WordsSeq(strings.NewReader(value)) {
			if err != nil {
				return nil, value + " " + sourceOf(words[i+1:])
			}
			parsed = append(parsed, word)
		}
		words = slices.Concat(words[:i], parsed, words[i+1:])
		if strings.TrimRight(value, " \t") != value {
			i += len(parsed)
		}
	}
	return words, ""
}

func sourceOf(words []*syntax.Word) string {
	var text strings.Builder
	for _, word := range words {
		text.WriteString(sourceText(word))
		text.WriteByte(' ')
	}
	return text.String()
}

// trace prints a command before it runs, for -x.
func (sh *Shell) trace(assigns []*syntax.Assign, args []string) {
	if !sh.opts[xtrace] {
		return
	}
	var line strings.Builder
	line.WriteString(sh.tracePrefix())
	for _, as := range assigns {
		line.WriteString(as.Name.Value + "=" + quote(sh.value(as.Name.Value)) + " ")
	}
	for _, arg := range args {
		line.WriteString(quote(arg) + " ")
	}
	sh.write(2, strings.TrimSuffix(line.String(), " ")+"\n")
}

// tracePrefix expands PS4, or returns it unchanged if that fails.
func (sh *Shell) tracePrefix() string {
	prefix, substituted := sh.value("PS4"), sh.substituted
	sh.opts[xtrace] = false
	defer func() { sh.opts[xtrace], sh.substituted = true, substituted }()
	if word, err := syntax.NewParser().Document(strings.NewReader(prefix)); err == nil {
		if text, err := sh.text(word, inQuotes|inDocument); err == nil {
			return text
		}
	}
	return prefix
}

func quote(s string) string {
	q, err := syntax.Quote(s, syntax.LangBash)
	if err != nil {
		return s
	}
	return q
}

// program runs what is neither a function nor a builtin.
func (sh *Shell) program(pos syntax.Pos, args []string) {
	path, err := sh.find(args[0])
	if err != nil {
		sh.status = sh.notFound(pos, args[0], err)
		return
	}
	if sh.replaceable && !sh.inline && len(sh.traps) == 0 && sh.shared.tty == nil && len(sh.jobs.list) == 0 {
		sh.replace(pos, path, args)
		return
	}
	sh.runProgram(pos, path, args)
}

func (sh *Shell) runProgram(pos syntax.Pos, path string, args []string) {
	p, err := sh.start(path, args, sh.files)
	if err != nil {
		sh.errorf(pos, "cannot run %s: %v", args[0], err)
		sh.status = 126
		return
	}
	sh.status = sh.foreground(p, args)
}

func (sh *Shell) notFound(pos syntax.Pos, name string, err error) int {
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		sh.errorf(pos, "cannot run %s: %v", name, err)
		return 126
	case strings.Contains(name, "/"):
		sh.errorf(pos, "cannot find %s", name)
	default:
		hint := ""
		if nearest := sh.shared.Nearest; nearest != nil {
			if near := nearest(name, sh.programs()); near != "" {
				hint = "; did you mean " + near + "?"
			}
		}
		sh.errorf(pos, "cannot find %s%s", name, hint)
	}
	return 127
}

// find returns the file that a command's name means.
func (sh *Shell) find(name string) (string, error) { return sh.findIn(sh.value("PATH"), name) }

func (sh *Shell) findIn(dirs, name string) (string, error) {
	if strings.Contains(name, "/") {
		return name, executable(sh.path(name))
	}
	result := error(fs.ErrNotExist)
	for _, dir := range strings.Split(dirs, ":") {
		path := filepath.Join(dir, name)
		if !filepath.IsAbs(path) {
			path = "./" + path
		}
		err := executable(sh.path(path))
		if err == nil {
			return path, nil
		}
		// EACCES comes from a directory that cannot be searched. As in bash, the command is then just not there.
		if errors.Is(err, fs.ErrPermission) && !errors.Is(err, unix.EACCES) {
			result = err
		}
	}
	return "", result
}

func executable(path string) error {
	info, err := os.Stat(path)
	var pathErr *fs.PathError
	switch {
	case errors.As(err, &pathErr):
		return pathErr.Err
	case info.IsDir():
		return errors.New("is a directory")
	}
	if unix.Access(path, unix.X_OK) != nil {
		return fs.ErrPermission
	}
	return nil
}

// programs lists what can be called by name, for completion and suggestions.
func (sh *Shell) programs() []string {
	names := slices.Concat(builtinNames(), sortedKeys(sh.funcs), sortedKeys(sh.alias))
	for _, dir := range filepath.SplitList(sh.value("PATH")) {
		entries, _ := os.ReadDir(dir)
		for _, entry := range entries {
			if !entry.IsDir() {
				names = append(names, entry.Name())
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
