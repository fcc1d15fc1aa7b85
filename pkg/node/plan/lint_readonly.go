package plan

import (
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

// This file warns of units that need a path which the read-only root cannot have, or that write to the root.

// onReadOnlyRoot returns where a path leads, if that is known and on the read-only root.
func (p *planner) onReadOnlyRoot(given string) (name string, is bool) {
	if unknown := strings.IndexAny(given, `$%\*?[{`); unknown >= 0 {
		given = given[:strings.LastIndex(given[:unknown], "/")+1]
	}
	name, ok := p.resolveQuietly(given, true)
	return name, ok && name != "/" && !writable(name) && !within(name, "/dev", "/proc", "/sys", "/efi")
}

// cannotExist is false below /usr, of which the model does not know all files, and which extensions add to.
func (p *planner) cannotExist(given string) bool {
	name, isReadOnly := p.onReadOnlyRoot(given)
	return isReadOnly && !within(name, "/usr", "/lib64")
}

// cannotWrite is false below /usr if the config mounts something there.
func (p *planner) cannotWrite(given string) bool {
	_, isReadOnly := p.onReadOnlyRoot(given)
	return p.cannotExist(given) || isReadOnly && !p.mentions("Where=/usr", "/run")
}

func (p *planner) warnReadOnly(at position, what, name string) {
	p.Warnf(at, "%s %s is on the read-only root, so the unit will fail; use a path below /var, /srv, /opt or /run", what, name)
}

// lintReadOnlyPaths checks the settings in one file of a unit, or the text that is generated from that file.
func (p *planner) lintReadOnlyPaths(at position, file string, text []byte) {
	main := configuredBy(file)
	if hasOwnRoot(p.settingsOf(at, append(p.dropInsOf(main), main)...)) {
		return
	}
	all := systemdconf.Parse(text)
	for _, s := range all {
		needed, written := pathsOf(s, all)
		for _, name := range slices.Concat(needed, written) {
			if p.cannotExist(name) || slices.Contains(written, name) && p.cannotWrite(name) {
				p.warnReadOnly(at, s.Key+"=", name)
			}
		}
		prefix, program, _ := systemdconf.Command(s.Value)
		if systemdconf.IsCommand(s) && program != "" && !strings.Contains(prefix, "-") {
			p.lintWrites(at, commandWords(s.Value), true)
		}
	}
}

// pathsOf returns the paths that must exist for a setting, and those that it has created or written.
// A path that may be missing keeps its "-", and so is not absolute.
func pathsOf(s systemdconf.Setting, all systemdconf.Settings) (needed, written []string) {
	switch s.Key {
	case "WorkingDirectory", "EnvironmentFile", "AssertPathExists":
		return []string{s.Value}, nil
	case "ReadWritePaths", "ReadOnlyPaths":
		return strings.Fields(s.Value), nil
	case "What":
		isOfNetwork := strings.HasPrefix(s.Value, "//")
		isLabel := slices.Contains([]string{"9p", "virtiofs", "tmpfs", "overlay", "ceph"}, all.Last("Mount", "Type"))
		if !isOfNetwork && !isLabel {
			return []string{s.Value}, nil
		}
	case "PIDFile", "ListenStream", "ListenDatagram", "ListenSequentialPacket", "ListenFIFO":
		return nil, []string{s.Value}
	case "StandardOutput", "StandardError":
		_, file, _ := strings.Cut(s.Value, ":")
		return nil, []string{file}
	}
	return nil, nil
}

// lintWrites checks a command whose failure fails its unit. With mayOpen, it also reads a script of the config that the command runs.
func (p *planner) lintWrites(at position, words []string, mayOpen bool) {
	if inner := p.wrappedBy(at, words); inner != nil {
		p.lintWrites(at, inner, mayOpen)
		return
	}
	if script, isGiven := inlineScript(words); isGiven {
		p.lintWritesOfScript(at, script, mayOpen)
		return
	}
	if script := p.scriptOf(words); script != "" && mayOpen {
		p.lintWritesOfScript(at, script, false)
	}
	if !p.isOfImage(at, words[0]) {
		return
	}
	program := path.Base(words[0])
	for _, name := range writtenBy(program, words[1:]) {
		mayExist := program == "mkdir" || program == "install" // which is no failure for -p and -d
		if p.cannotExist(name) || !mayExist && p.cannotWrite(name) {
			p.warnReadOnly(at, "the target of "+program+",", name+",")
		}
	}
}

// scriptOf returns the text of the config's shell script that a command runs, or "".
func (p *planner) scriptOf(words []string) string {
	file := words[0]
	if isShell(file) && len(words) > 1 {
		file = words[1]
	}
	name, _ := p.resolveQuietly(file, true)
	e := p.wanted[name]
	firstLine, _, _ := strings.Cut(string(e.Data[:min(len(e.Data), maxScript)]), "\n")
	isForShell := isShell(words[0]) || strings.HasPrefix(firstLine, "#!") && slices.ContainsFunc(strings.Fields(firstLine), isShell)
	if e.Kind != change.File || !isForShell {
		return ""
	}
	return string(e.Data)
}

// lintWritesOfScript looks only at the statements that always run, and whose failure the script does not handle.
func (p *planner) lintWritesOfScript(at position, script string, mayOpen bool) {
	if len(script) > maxScript {
		return
	}
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return // see lintSyntax
	}
	syntax.Walk(file, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.File, *syntax.Stmt:
			return true
		case *syntax.BinaryCmd:
			return n.Op != syntax.OrStmt && !isTest(n.X)
		case *syntax.CallExpr:
			if len(n.Args) > 0 {
				p.lintWrites(at, callWords(n), mayOpen)
			}
		case *syntax.Redirect:
			writes := slices.Contains([]syntax.RedirOperator{syntax.RdrOut, syntax.AppOut, syntax.RdrAll, syntax.AppAll}, n.Op)
			if name := literalPrefix(n.Word.Parts); writes && p.cannotWrite(name) {
				p.warnReadOnly(at, "the output file", name)
			}
		}
		return false
	})
}

func isTest(s *syntax.Stmt) bool {
	switch command := s.Cmd.(type) {
	case *syntax.TestClause:
		return true
	case *syntax.BinaryCmd:
		return isTest(command.X) || isTest(command.Y)
	case *syntax.CallExpr:
		return len(command.Args) > 0 && slices.Contains([]string{"[", "test"}, command.Args[0].Lit())
	}
	return false
}

// writtenBy returns the arguments of one of the image's programs that may name what it creates or changes.
func writtenBy(program string, args []string) []string {
	valuesOf := func(options ...string) (values []string) {
		for i, arg := range args[:max(0, len(args)-1)] {
			if slices.Contains(options, arg) {
				values = append(values, args[i+1])
			}
		}
		return values
	}
	switch program {
	case "mkdir", "mkfifo", "mkswap", "fallocate", "swapon", "tee":
		return args
	case "touch", "truncate", "chmod", "chown", "chgrp":
		return args[max(0, len(args)-1):]
	case "cp", "mv", "ln", "install":
		if dirs := valuesOf("-t", "--target-directory"); dirs != nil {
			return dirs
		}
		operands := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return strings.HasPrefix(arg, "-") })
		hasTargetOption := slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--target-directory=") })
		if !hasTargetOption && (len(operands) > 1 || program == "install") {
			return operands[max(0, len(operands)-1):]
		}
	case "curl":
		return valuesOf("-o", "--output", "-Lo", "-sLo", "-sSLo", "-fsSLo")
	case "wget":
		return valuesOf("-O", "--output-document", "-qO", "-P")
	case "dd":
		for _, arg := range args {
			if file, isOutput := strings.CutPrefix(arg, "of="); isOutput {
				return []string{file}
			}
		}
	}
	return nil
}
