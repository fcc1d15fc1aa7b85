package shell

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"mvdan.cc/sh/v3/syntax"
)

func (sh *Shell) stmts(list []*syntax.Stmt) {
	for i, st := range list {
		replaceable := sh.replaceable
		sh.replaceable = replaceable && i == len(list)-1
		sh.stmt(st)
		sh.replaceable = replaceable
	}
}

// stmt runs one statement, unless the ones before it ended the list.
func (sh *Shell) stmt(st *syntax.Stmt) {
	if sh.runTraps(); sh.flow != onward || sh.opts[noexec] {
		return
	}
	defer sh.closeSubstituted(len(sh.substitutedFiles))
	switch {
	case st.Background:
		sh.background(st)
		return
	case st.Coprocess, st.Disown:
		sh.fatalf(st.Pos(), "cannot run a coprocess: this shell has none")
		return
	case st.Negated:
		sh.tested++
		replaceable := sh.replaceable
		sh.replaceable = false
		sh.command(st)
		sh.replaceable = replaceable
		sh.tested--
		if sh.flow == onward {
			sh.status = truth(sh.status != 0)
		}
		return
	}
	_, trapped := sh.traps["ERR"]
	if own := sh.command(st); own && sh.status != 0 && sh.flow == onward && sh.tested == 0 {
		if trapped && sh.trap.name != "ERR" {
			sh.setLine(st)
			sh.runTrap("ERR")
		}
		if sh.opts[errexit] && sh.flow == onward {
			sh.flow = exiting
		}
	}
}

// ownStatus reports whether a command's exit code is its own. That of a list, a loop or
// an if is one of the commands in it, where -e has looked already (POSIX, set -e).
func ownStatus(cm syntax.Command) bool {
	switch cm := cm.(type) {
	case *syntax.BinaryCmd:
		return cm.Op == syntax.Pipe || cm.Op == syntax.PipeAll
	case *syntax.Block, *syntax.IfClause, *syntax.WhileClause, *syntax.ForClause, *syntax.CaseClause, *syntax.TimeClause:
		return false
	}
	return true
}

// truth is the exit code for a condition.
func truth(ok bool) int {
	if ok {
		return 0
	}
	return 1
}

func (sh *Shell) setLine(st *syntax.Stmt) {
	if !sh.linePinned {
		sh.line = st.Pos().Line()
	}
}

// command runs a statement's command and reports whether the exit code is its own.
func (sh *Shell) command(st *syntax.Stmt) (own bool) {
	if sh.setLine(st); sh.trap.name == "" {
		sh.current = st
	}
	if !sh.runDebugHook(st.Cmd) {
		return false
	}
	own = ownStatus(st.Cmd)
	switch cm := st.Cmd.(type) {
	case nil:
		sh.simple(st.Pos(), &syntax.CallExpr{}, st.Redirs)
	case *syntax.CallExpr:
		sh.simple(st.Pos(), cm, st.Redirs)
	default:
		saved, err := sh.redirect(st.Redirs)
		if err != nil {
			sh.failed(st.Pos(), err, 1)
			return true
		}
		sh.compound(st)
		sh.restore(saved)
	}
	if _, isPipeline := st.Cmd.(*syntax.BinaryCmd); own && !isPipeline && !slices.Equal(sh.pipeStatus, []int{sh.status}) {
		sh.pipeStatus = []int{sh.status}
	}
	return own
}

func (sh *Shell) compound(st *syntax.Stmt) {
	switch cm := st.Cmd.(type) {
	case *syntax.Block:
		sh.stmts(cm.Stmts)
	case *syntax.Subshell:
		sh.wait(cm.Stmts)
	case *syntax.BinaryCmd:
		sh.binary(cm)
	case *syntax.IfClause:
		sh.ifClause(cm)
	case *syntax.WhileClause:
		sh.whileClause(cm)
	case *syntax.ForClause:
		sh.forClause(cm)
	case *syntax.CaseClause:
		sh.caseClause(cm)
	case *syntax.FuncDecl:
		if name := cm.Name.Value; sh.opts[posix] && specialBuiltin(name) && name != "source" {
			sh.fatalf(cm.Pos(), "cannot define a function %s: it is a special builtin", name)
			return
		}
		old := sh.funcs[cm.Name.Value]
		if old != nil && old.isReadOnly {
			sh.failed(cm.Pos(), fmt.Errorf("cannot change %s: it is read-only", cm.Name.Value), 1)
			return
		}
		sh.funcs[cm.Name.Value] = &function{body: cm.Body, source: sh.sourceName(), isExported: old != nil && old.isExported}
		sh.status = 0
	case *syntax.DeclClause:
		sh.declare(cm)
	case *syntax.ArithmCmd:
		n, err := sh.arithmetic(cm.X)
		sh.status = min(sh.conditionError(cm.Pos(), err, n != 0), 1)
	case *syntax.LetClause:
		sh.letClause(cm)
	case *syntax.TestClause:
		ok, err := sh.extendedTest(cm.X)
		sh.status = sh.conditionError(cm.Pos(), err, ok)
	case *syntax.TimeClause:
		sh.timeClause(cm)
	default:
		sh.fatalf(st.Pos(), "cannot run this: it is not a command of this shell")
	}
}

func (sh *Shell) conditionError(pos syntax.Pos, err error, ok bool) int {
	if err != nil {
		sh.failed(pos, err, 2)
		return sh.status
	}
	return truth(ok)
}

func (sh *Shell) binary(cm *syntax.BinaryCmd) {
	if cm.Op == syntax.Pipe || cm.Op == syntax.PipeAll {
		sh.pipeline(cm)
		return
	}
	replaceable := sh.replaceable
	sh.replaceable = false
	sh.tested++
	sh.stmt(cm.X)
	sh.tested--
	sh.replaceable = replaceable
	if sh.flow == onward && (sh.status == 0) == (cm.Op == syntax.AndStmt) {
		sh.stmt(cm.Y)
	}
}

// condition runs the statements between if and then.
func (sh *Shell) condition(list []*syntax.Stmt) bool {
	replaceable := sh.replaceable
	sh.replaceable = false
	sh.tested++
	sh.stmts(list)
	sh.tested--
	sh.replaceable = replaceable
	return sh.status == 0
}

func (sh *Shell) ifClause(cm *syntax.IfClause) {
	for ; cm != nil; cm = cm.Else {
		if !cm.ThenPos.IsValid() || sh.condition(cm.Cond) && sh.flow == onward { // an else has no condition
			sh.stmts(cm.Then)
			return
		}
		if sh.flow != onward {
			return
		}
	}
	sh.status = 0
}

// again ends one round of a loop and reports whether there is another.
func (sh *Shell) again() bool {
	if sh.flow != breaking && sh.flow != continuing {
		return sh.flow == onward
	}
	if sh.levels--; sh.levels > 0 {
		return false
	}
	next := sh.flow == continuing
	sh.flow = onward
	return next
}

// loop runs a loop: round reports whether it goes on.
func (sh *Shell) loop(round func() bool) {
	replaceable := sh.replaceable
	sh.replaceable = false
	sh.loops++
	for round() && sh.again() {
	}
	sh.loops--
	sh.replaceable = replaceable
}

func (sh *Shell) whileClause(cm *syntax.WhileClause) {
	status := 0
	sh.loop(func() bool {
		ok := sh.condition(cm.Cond)
		if sh.flow != onward {
			status = sh.status
			return sh.again()
		}
		if ok == cm.Until {
			return false
		}
		sh.stmts(cm.Do)
		status = sh.status
		return true
	})
	if sh.flow == onward {
		sh.status = status
	}
}

func (sh *Shell) forClause(cm *syntax.ForClause) {
	if c, ok := cm.Loop.(*syntax.CStyleLoop); ok {
		sh.countingLoop(c, cm.Do)
		return
	}
	words := cm.Loop.(*syntax.WordIter)
	items := sh.params
	if words.InPos.IsValid() {
		var err error
		if items, err = sh.fields(words.Items); err != nil {
			sh.fatalf(cm.Pos(), "%v", err)
			return
		}
	}
	if len(items) == 0 {
		sh.status = 0
		return
	}
	if cm.Select {
		sh.selectLoop(words.Name.Value, items, cm.Do)
		return
	}
	sh.loop(func() bool {
		if len(items) == 0 {
			return false
		}
		if err := sh.setString(words.Name.Value, items[0]); err != nil {
			sh.fatalf(cm.Pos(), "%v", err)
			return false
		}
		items = items[1:]
		sh.stmts(cm.Do)
		return true
	})
}

func (sh *Shell) countingLoop(c *syntax.CStyleLoop, do []*syntax.Stmt) {
	calculate := func(x syntax.ArithmExpr) bool {
		if x == nil {
			return true
		}
		n, err := sh.arithmetic(x)
		if err != nil {
			sh.fatalf(c.Pos(), "%v", err)
		}
		return n != 0 && err == nil
	}
	calculate(c.Init)
	ran := false
	sh.loop(func() bool {
		if ran {
			calculate(c.Post)
		}
		if sh.flow != onward || !calculate(c.Cond) {
			return false
		}
		ran = true
		sh.stmts(do)
		return true
	})
	if !ran && sh.flow == onward {
		sh.status = 0
	}
}

// selectLoop is bash's menu.
func (sh *Shell) selectLoop(name string, items []string, do []*syntax.Stmt) {
	menu := true
	sh.loop(func() bool {
		if menu {
			for i, item := range items {
				sh.write(2, fmt.Sprintf("%d) %s\n", i+1, item))
			}
		}
		sh.write(2, cmp.Or(sh.value("PS3"), "#? "))
		line, ok := sh.readLine('\n', -1, true)
		if !ok {
			sh.status = 1
			return false
		}
		sh.setString("REPLY", line)
		if menu = line == ""; menu {
			return true
		}
		choice := ""
		if n, err := strconv.Atoi(line); err == nil && n > 0 && n <= len(items) {
			choice = items[n-1]
		}
		sh.setString(name, choice)
		sh.stmts(do)
		return true
	})
}

func (sh *Shell) caseClause(cm *syntax.CaseClause) {
	word, err := sh.text(cm.Word, 0)
	if err != nil {
		sh.fatalf(cm.Pos(), "%v", err)
		return
	}
	through, ran, replaceable := false, false, sh.replaceable
	for _, item := range cm.Items {
		if !through && !sh.matchesAny(word, item.Patterns) {
			continue
		}
		if sh.flow != onward {
			return
		}
		sh.replaceable = replaceable && item.Op == syntax.Break
		sh.stmts(item.Stmts)
		sh.replaceable, ran = replaceable, len(item.Stmts) > 0
		if through = item.Op == syntax.Fallthrough; !through && item.Op != syntax.Resume {
			break
		}
	}
	if !ran && sh.flow == onward {
		sh.status = 0
	}
}

func (sh *Shell) matchesAny(word string, patterns []*syntax.Word) bool {
	for _, p := range patterns {
		ok, err := sh.matchesWord(p, word)
		if err != nil {
			sh.fatalf(p.Pos(), "%v", err)
			return true
		}
		if ok {
			return true
		}
	}
	return false
}
