package shell

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/syntax"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// An element is one command of a pipeline. |& sends its errors along.
type element struct {
	st        *syntax.Stmt
	andErrors bool
}

// elements lists the commands of a | b | c.
func elements(st *syntax.Stmt, andErrors bool) []element {
	cm, ok := st.Cmd.(*syntax.BinaryCmd)
	if !ok || cm.Op != syntax.Pipe && cm.Op != syntax.PipeAll || st.Negated || len(st.Redirs) > 0 {
		return []element{{st, andErrors}}
	}
	return append(elements(cm.X, cm.Op == syntax.PipeAll), elements(cm.Y, andErrors)...)
}

func pipe() (r, w *file, err error) {
	var fds [2]int
	if err := unix.Pipe2(fds[:], unix.O_CLOEXEC); err != nil {
		return nil, nil, fmt.Errorf("cannot make a pipe: %w", err)
	}
	return newFile(fds[0]), newFile(fds[1]), nil
}

// pipeline runs its commands at the same time, each in a subshell.
func (sh *Shell) pipeline(cm *syntax.BinaryCmd) {
	list := elements(&syntax.Stmt{Cmd: cm}, false)
	subs := make([]*Shell, len(list))
	var in *file
	for i, e := range list {
		subs[i] = sh.subshell()
		if in != nil {
			subs[i].setFile(0, in)
		}
		if i == len(list)-1 {
			break
		}
		r, w, err := pipe()
		if err != nil {
			sh.fatalf(cm.Pos(), "%v", err)
			return
		}
		in = r
		subs[i].setFile(1, w)
		if e.andErrors {
			subs[i].setFile(2, w.retain())
		}
	}
	if sh.shared.tty != nil && !sh.inline {
		sh.controlled(cm, list, subs)
		return
	}
	codes := make([]int, len(list))
	var others sync.WaitGroup
	keepsLast := sh.opts[lastpipe] && !sh.opts[monitor]
	for i, e := range list[:len(list)-1] {
		if keepsLast { // the shell's own variables change meanwhile
			subs[i].vars = subs[i].vars.clone()
		}
		others.Go(func() {
			subs[i].element(e.st)
			codes[i] = subs[i].finish()
		})
	}
	last := len(list) - 1
	if keepsLast {
		codes[last] = sh.lastElement(list[last].st, subs[last])
	} else {
		subs[last].element(list[last].st)
		codes[last] = subs[last].finish()
	}
	others.Wait()
	sh.pipelineEnded(codes)
}

// lastElement runs the end of a pipeline in the shell itself, with the input that sub was given.
func (sh *Shell) lastElement(st *syntax.Stmt, sub *Shell) int {
	input, replaceable := sh.file(0), sh.replaceable
	if input != nil {
		input.retain()
	}
	sh.setFile(0, sub.file(0).retain())
	release(sub.files)
	sh.replaceable = false
	sh.command(st)
	sh.replaceable = replaceable
	sh.setFile(0, input)
	return sh.status
}

// element runs one command of a pipeline in its subshell.
func (sh *Shell) element(st *syntax.Stmt) {
	if list := []*syntax.Stmt{st}; sh.changesProcess(list) {
		sh.wait(list)
	} else if _, simple := st.Cmd.(*syntax.CallExpr); simple && !st.Negated {
		sh.command(st) // a failure is the pipeline's to trap
	} else {
		sh.stmt(st)
	}
}

func (sh *Shell) pipelineEnded(codes []int) {
	sh.pipeStatus = codes
	for _, code := range slices.Backward(codes) {
		if sh.status = code; code != 0 || !sh.opts[pipefail] {
			break
		}
	}
}

// controlled runs a pipeline under job control: every command is a process of one group,
// so that ^Z and `fg` have something to stop and go on with.
func (sh *Shell) controlled(cm *syntax.BinaryCmd, list []element, subs []*Shell) {
	j := &job{text: sourceText(cm)}
	g := &group{}
	for i, e := range list {
		subs[i].group = g
		p, err := subs[i].spawn(e.st)
		release(subs[i].files)
		if err != nil {
			sh.errorf(cm.Pos(), "%v", err)
			sh.status = 126
			continue
		}
		j.processes = append(j.processes, p)
	}
	if len(j.processes) > 0 {
		j.group = g.id
		if sh.status = sh.waitFor(j); j.ended() {
			sh.pipelineEnded(lists.Map(j.processes, (*process).exitCode))
		}
	}
}

// wait runs the statements between ( and ).
func (sh *Shell) wait(list []*syntax.Stmt) {
	if sh.shared.tty == nil && !sh.changesProcess(list) {
		sub := sh.subshell()
		sub.stmts(list)
		sh.status = sub.finish()
		if sub.flow == abandoning {
			sh.flow = abandoning
		}
		return
	}
	text := sourceText(&syntax.Block{Stmts: list})
	p, err := sh.fork(programText(&syntax.File{Stmts: list}), sh.files)
	if err != nil {
		sh.fatalf(syntax.Pos{}, "%v", err)
		return
	}
	sh.status = sh.foreground(p, []string{text})
}

// background runs a statement that ends in &.
func (sh *Shell) background(st *syntax.Stmt) {
	sh.setLine(st)
	plain := *st
	plain.Background = false
	sub := sh.subshell()
	sub.group = &group{isOwn: sh.opts[monitor]}
	if sh.shared.tty == nil && !sh.opts[monitor] && sub.file(0) != nil {
		if null, err := unix.Open(os.DevNull, unix.O_RDONLY|unix.O_CLOEXEC, 0); err == nil {
			sub.setFile(0, newFile(null))
		}
	}
	restore := sh.quietly()
	p, err := sub.spawn(&plain)
	restore()
	release(sub.files)
	if err != nil {
		sh.fatalf(st.Pos(), "%v", err)
		return
	}
	j := &job{processes: []*process{p}, text: sourceText(&plain)}
	if sh.shared.tty != nil || sh.opts[monitor] {
		j.group = p.pid
	}
	sh.status = 0
	sh.jobs.pid = p.pid
	sh.jobs.add(j)
	if sh.shared.tty != nil && !sh.inline {
		sh.write(2, fmt.Sprintf("[%d] %d\n", j.number, p.pid))
	}
}

// spawn starts a statement as a process and does not wait. A plain program is started
// at once; for anything else a second shell takes over the state of this one.
func (sh *Shell) spawn(st *syntax.Stmt) (*process, error) {
	call, ok := st.Cmd.(*syntax.CallExpr)
	if ok && !st.Negated && len(call.Args) > 0 && len(st.Redirs) == 0 && len(call.Assigns) == 0 && plainWords(call.Args) {
		words, source := sh.unalias(call.Args)
		args, err := sh.fields(words)
		if err == nil && source == "" && len(args) > 0 && sh.funcs[args[0]] == nil && builtin(args[0]) == nil {
			if path, err := sh.find(args[0]); err == nil {
				return sh.start(path, args, sh.files)
			}
		}
	}
	return sh.fork(programText(st), sh.files)
}

// plainWords reports whether words expand without running or changing anything.
func plainWords(words []*syntax.Word) bool {
	plain := true
	for _, word := range words {
		syntax.Walk(word, func(n syntax.Node) bool {
			switch n := n.(type) {
			case *syntax.CmdSubst, *syntax.ProcSubst, *syntax.ArithmExp:
				plain = false
			case *syntax.ParamExp:
				plain = plain && n.Exp == nil
			}
			return plain
		})
	}
	return plain
}

// changesProcess reports whether statements call what works on the whole process. In a
// goroutine that would reach the shell around the subshell.
func (sh *Shell) changesProcess(list []*syntax.Stmt) bool {
	found := false
	var seen []*function
	var visit func(syntax.Node) bool
	visit = func(n syntax.Node) bool {
		if call, ok := n.(*syntax.CallExpr); ok && len(call.Args) > 0 {
			name := call.Args[0].Lit()
			if f := sh.funcs[name]; f != nil && !slices.Contains(seen, f) {
				seen = append(seen, f)
				syntax.Walk(f.body, visit)
			} else if len(call.Args) > 1 && call.Args[1].Lit() != "-p" {
				found = found || name == "ulimit" || name == "umask" || name == "trap"
			}
		}
		return !found
	}
	for _, st := range list {
		syntax.Walk(st, visit)
	}
	return found
}

// substitute runs $(...).
func (sh *Shell) substitute(w io.Writer, cs *syntax.CmdSubst) error {
	if name := onlyFile(cs.Stmts); name != nil {
		return sh.readFile(w, name)
	}
	r, out, err := pipe()
	if err != nil {
		return err
	}
	sub := sh.subshell()
	sub.setFile(1, out)
	sub.opts[errexit] = sh.opts[errexit] && (sh.opts[inheritErrexit] || sh.opts[posix])
	if !sh.shared.Bash {
		sub.tested = 0
	}
	if len(cs.Stmts) == 0 {
		sub.status = 0
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if sh.changesProcess(cs.Stmts) {
			sub.wait(cs.Stmts)
		} else {
			sub.stmts(cs.Stmts)
		}
		sub.finish()
	}()
	err = copyFrom(w, r.fd)
	r.release() // what still writes gets a broken pipe
	<-ended
	sh.substituted = sub.status
	if sh.shared.Bash {
		sh.status = sub.status
	}
	if sub.flow == abandoning {
		sh.flow = abandoning
	}
	return err
}

func copyFrom(w io.Writer, fd int) error {
	buffer := make([]byte, 32<<10)
	for total := 0; ; {
		n, err := unix.Read(fd, buffer)
		switch {
		case err == unix.EINTR:
		case err != nil:
			return err
		case n == 0:
			return nil
		default:
			if total += n; total > maxExpansion {
				return errTooLarge
			}
			if _, err := w.Write(buffer[:n]); err != nil {
				return err
			}
		}
	}
}

// onlyFile finds the word in $(<word).
func onlyFile(list []*syntax.Stmt) *syntax.Word {
	if len(list) != 1 || list[0].Cmd != nil || len(list[0].Redirs) != 1 || list[0].Redirs[0].Op != syntax.RdrIn {
		return nil
	}
	return list[0].Redirs[0].Word
}

func (sh *Shell) readFile(w io.Writer, word *syntax.Word) error {
	name, err := sh.text(word, 0)
	if err != nil {
		return err
	}
	f, err := sh.open(name, unix.O_RDONLY)
	if err != nil {
		sh.errorf(word.Pos(), "%v", err)
		sh.substituted = 1
		return nil
	}
	defer f.release()
	return copyFrom(w, f.fd)
}

// substituteProcess runs <(...) or >(...) and returns the name of the other end.
func (sh *Shell) substituteProcess(ps *syntax.ProcSubst) (string, error) {
	if ps.Op == syntax.CmdInTemp {
		return "", errors.New("cannot substitute =(...): this shell has only <(...) and >(...)")
	}
	r, w, err := pipe()
	if err != nil {
		return "", err
	}
	theirs, ours, end := w, r, 1
	if ps.Op == syntax.CmdOut {
		theirs, ours, end = r, w, 0
	}
	sub := sh.subshell()
	sub.group = &group{}
	sub.setFile(end, theirs)
	p, err := sub.fork(programText(&syntax.File{Stmts: ps.Stmts}), sub.files)
	release(sub.files)
	if err != nil {
		return "", err
	}
	sh.jobs.pid = p.pid
	sh.jobs.remember(&job{owner: sh.jobs, processes: []*process{p}})
	fd := 63
	for sh.file(fd) != nil {
		fd--
	}
	sh.setFile(fd, ours)
	sh.substitutedFiles = append(sh.substitutedFiles, fd)
	return fmt.Sprintf("/dev/fd/%d", fd), nil
}

func (sh *Shell) closeSubstituted(kept int) {
	for _, fd := range sh.substitutedFiles[kept:] {
		if sh.file(fd) != nil {
			sh.setFile(fd, nil)
		}
	}
	sh.substitutedFiles = sh.substitutedFiles[:kept]
}

func sourceText(n syntax.Node) string {
	var text strings.Builder
	syntax.NewPrinter(syntax.SingleLine(true)).Print(&text, n)
	return rawBytes(strings.TrimSpace(text.String()))
}
