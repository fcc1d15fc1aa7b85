package health

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// This file joins the lines of a check that depend on each other. A file may count on each line being
// judged by itself, even after "#!". So a line that fails must fail the check, wherever it stands.

// wholeCommand returns one command for a file, or "" if its lines are independent.
func wholeCommand(file, text string, lines []string) string {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	first, _, _ := strings.Cut(text, "\n")
	interpreter, isScript := strings.CutPrefix(first, "#!")
	words := strings.Fields(interpreter)
	if !isScript || len(words) == 0 || !path.IsAbs(words[0]) {
		return shareSetup(lines)
	}
	shell := slices.IndexFunc(words, func(word string) bool {
		return slices.Contains([]string{"sh", "ash", "dash", "bash", "ksh", "zsh"}, path.Base(word))
	})
	if shell < 0 {
		return interpreter + " " + quoted(file)
	}
	options := strings.TrimRight(strings.Join(words[shell+1:], " "), "-")
	if options == "" && isList(text, lines) {
		return shareSetup(lines)
	}
	return "sh " + options + " -c " + quoted(requireEachLine(text)) + " " + quoted(file)
}

// statements returns none for a text that is incomplete or invalid, which the shell reports.
func statements(text string) []*syntax.Stmt {
	file, err := syntax.NewParser().Parse(strings.NewReader(text), "")
	if err != nil {
		return nil
	}
	return file.Stmts
}

// isList says whether a file with "#!" is a list of checks all the same.
func isList(text string, lines []string) bool {
	if slices.ContainsFunc(lines, func(line string) bool { return statements(line) == nil || strings.HasSuffix(line, `\`) }) {
		return false
	}
	dependsOnOthers := func(s *syntax.Stmt) bool {
		return has(s, changesShell) || has(s, exits) || has(s, readsStatus) || has(s, isHereDocument)
	}
	return slices.ContainsFunc(lines[:len(lines)-1], endsOwnShell) || !slices.ContainsFunc(statements(text), dependsOnOthers)
}

// endsOwnShell is true of `exec check` and `test -e f || exit 0; check`, which would hide the later lines of a script.
func endsOwnShell(line string) bool {
	all := statements(line)
	last := all[len(all)-1]
	return exits(last.Cmd) || len(all) > 1 && has(all[0], exits)
}

// shareSetup lets lines such as `v=1` and `cd /srv` hold for the later ones, which keep their own shells.
func shareSetup(lines []string) string {
	if !slices.ContainsFunc(lines, isSetup) {
		return ""
	}
	var script strings.Builder
	for _, line := range lines {
		command := "eval " + quoted(line)
		if !isSetup(line) {
			command = "(" + command + ")"
		}
		script.WriteString(command + "\n" + exitOnFailure("`"+line+"`"))
	}
	return script.String()
}

func isSetup(line string) bool {
	all := statements(line)
	if len(all) == 0 || endsOwnShell(line) {
		return false
	}
	last := all[len(all)-1].Cmd
	if list, isBinary := last.(*syntax.BinaryCmd); isBinary {
		return changesShell(list.Y.Cmd) || list.Op == syntax.OrStmt && changesShell(list.X.Cmd)
	}
	return changesShell(last)
}

// requireEachLine is needed because `set -e` ignores the failures of `! a` and `a && b`.
func requireEachLine(text string) string {
	all := statements(text)
	for i := len(all) - 1; i > 0; i-- {
		before, next := all[i-1], all[i]
		list, isBinary := before.Cmd.(*syntax.BinaryCmd)
		isGuard := isBinary && list.Op == syntax.AndStmt && (has(list.Y, exits) || changesShell(list.Y.Cmd))
		if isGuard || beginsWithStatus(next) || next.Pos().Line() == before.End().Line() {
			continue
		}
		at := next.Pos().Offset()
		text = text[:at] + exitOnFailure(fmt.Sprint("line ", before.Pos().Line())) + text[at:]
	}
	return text
}

func exitOnFailure(what string) string {
	return `[ $? = 0 ] || { printf '%s has failed\n' ` + quoted(what) + " >&2; exit 1; }; "
}

// beginsWithStatus says whether a statement reads the $? of the one before it.
func beginsWithStatus(s *syntax.Stmt) bool {
	if list, isBinary := s.Cmd.(*syntax.BinaryCmd); isBinary {
		return beginsWithStatus(list.X)
	}
	return has(s, readsStatus)
}

func has(s *syntax.Stmt, matches func(syntax.Node) bool) (found bool) {
	syntax.Walk(s, func(n syntax.Node) bool {
		found = found || matches(n)
		return !found
	})
	return found
}

func changesShell(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.DeclClause, *syntax.FuncDecl, *syntax.LetClause:
		return true
	case *syntax.CallExpr:
		const builtins = ". alias cd eval exec mapfile popd pushd read readarray set shift shopt source trap ulimit umask unset"
		return len(n.Args) == 0 || !exits(n) && slices.Contains(strings.Fields(builtins), n.Args[0].Lit())
	}
	return false
}

func exits(n syntax.Node) bool {
	call, isCall := n.(*syntax.CallExpr)
	if !isCall || len(call.Args) == 0 {
		return false
	}
	return call.Args[0].Lit() == "exit" || call.Args[0].Lit() == "exec" && len(call.Args) > 1
}

func readsStatus(n syntax.Node) bool {
	p, isParameter := n.(*syntax.ParamExp)
	return isParameter && p.Param != nil && p.Param.Value == "?"
}

// quoted does without $'...', which some shells lack.
func quoted(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

func isHereDocument(n syntax.Node) bool {
	r, isRedirect := n.(*syntax.Redirect)
	return isRedirect && (r.Op == syntax.Hdoc || r.Op == syntax.DashHdoc)
}
