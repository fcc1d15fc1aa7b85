package plan

import (
	"bytes"
	"cmp"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// lacks reports whether a program is neither in the image nor in the config. A path in a
// writable directory gets the benefit of the doubt: a unit may download it.
func (p *planner) lacks(at position, program string) bool {
	quiet := *p
	quiet.Report = new(document.Report)
	relative := !path.IsAbs(program) && strings.Contains(program, "/")
	if program == "" || strings.ContainsAny(program, `$%\*`) || relative {
		return false
	}
	if path.IsAbs(program) {
		name, ok := quiet.resolve(at, program, false)
		return ok && !writable(name) && quiet.lookup(at, name).Kind == change.Absent
	}
	return !slices.ContainsFunc([]string{"/usr/bin/", "/var/usrlocal/bin/", "/var/usrlocal/sbin/", "/var/opt/bin/"}, func(dir string) bool {
		return quiet.lookup(at, dir+program).Kind != change.Absent
	})
}

func (p *planner) lintProgram(at position, program string) {
	if !p.lacks(at, program) {
		return
	}
	provider := extensionWith(program)
	if p.mayGetFrom(provider) {
		return
	}
	hint := "run it in a container, or add it to /opt/bin"
	if provider != "" {
		hint = nameExtensionHint(provider)
	}
	hints := map[string]string{
		"agetty":       "use /usr/bin/getty, which takes --autologin too",
		"wg-quick":     "use a .netdev file in /etc/systemd/network",
		"dockerd":      "leave ExecStart= as it is, and put the flags in the variable DOCKER_OPTS",
		"etcd-wrapper": "leave ExecStart= as it is, and set a variable for each option, such as ETCD_NAME",
	}
	hint = cmp.Or(hints[path.Base(program)], hint)
	if within(program, "/usr") || !path.IsAbs(program) {
		for name := range p.origin {
			if path.Dir(name) == "/etc/extensions" {
				hint = "the check cannot see whether an image in /etc/extensions has it"
			}
		}
	}
	p.Warnf(at, "the image has no program %s; %s", program, hint)
}

// lintExecutable warns of a program that the config writes without a mode that lets it run.
func (p *planner) lintExecutable(at position, program string) {
	name, _ := p.resolveQuietly(program, true)
	_, set := p.origin[name]
	if e := p.wanted[name]; set && e.Kind == change.File && e.Mode&0o111 == 0 && !p.mentions("chmod", name) {
		p.Warnf(at, "%s is not executable; give it mode 0755", program)
	}
}

func (p *planner) lintUnit(at position, name string, e change.Entry) {
	p.lintNeeds(at, name, e)
	p.lintCommands(at, e)
	p.lintReadOnlyPaths(at, name, e.Data)
	if strings.HasPrefix(name, unitDir+"etcd") && path.Ext(name) == ".conf" {
		p.lintEtcdDropIn(at, e)
	}
}

// lintCommands checks the programs that a unit runs, and the units that it requires.
func (p *planner) lintCommands(at position, e change.Entry) {
	for _, o := range unitOptions(e) {
		switch words := strings.Fields(o.Value); {
		case len(words) == 0:
		case strings.HasPrefix(o.Name, "Exec") && !strings.Contains(o.Name, "Path"):
			p.lintCommand(at, commandWords(o.Value))
		case o.Name == "Requires", o.Name == "BindsTo", o.Name == "Requisite":
			for _, unit := range words {
				p.lintRequired(at, unit)
			}
		}
	}
}

// lintCommand checks a command of a unit, and the command that it runs in turn.
func (p *planner) lintCommand(at position, words []string) {
	program := words[0]
	p.lintProgram(at, program)
	p.lintExecutable(at, program)
	p.lintArguments(at, program, words[1:])
	if script, isGiven := inlineScript(words); isGiven {
		p.lintShell(at, []byte(script))
	}
	if inner := p.wrappedBy(at, words); inner != nil {
		p.lintCommand(at, inner)
	}
}

func (p *planner) lintRequired(at position, unit string) {
	checkable := slices.Contains([]string{".service", ".socket", ".timer", ".path", ".target"}, path.Ext(unit))
	switch {
	case !checkable || !unitName().MatchString(unit):
	case !p.hasUnit(at, unit) && (p.mayGetFrom(extensionWith(unit)) || p.anotherConfigHas(at, unit)):
	case !p.hasUnit(at, unit):
		p.Warnf(at, "requires %s, which neither the image nor the config defines", unit)
	case isMask(p.lookup(at, unitDir+p.canonical(at, unit))):
		p.Warnf(at, "the unit will not start: it requires %s, which is masked", unit)
	}
}

func (p *planner) anotherConfigHas(at position, unit string) bool {
	withOthers := *p
	withOthers.System = p.whole
	return withOthers.hasUnit(at, unit)
}

func unquote(word string) string {
	if word[0] == '"' || word[0] == '\'' {
		return strings.TrimSuffix(word[1:], word[:1])
	}
	return word
}

func isShell(program string) bool { return path.Base(program) == "sh" || path.Base(program) == "bash" }

// isInVolume reports whether a Quadlet file mounts this file into a container, by itself or with
// its directory. A top-level directory, or one such as /var/opt, has the node's scripts too.
func (p *planner) isInVolume(name string) bool {
	for source := name; strings.Count(source, "/") > 2; source = path.Dir(source) {
		byLink := strings.TrimPrefix(source, "/var") // /srv for /var/srv
		if p.mentions("Volume="+source+":", name) || p.mentions("Volume="+byLink+":", name) {
			return true
		}
	}
	return false
}

func (p *planner) lintScript(at position, text []byte) {
	if !bytes.HasPrefix(text, []byte("#!")) {
		return
	}
	line, _, _ := bytes.Cut(text[2:], []byte("\n"))
	if bytes.HasSuffix(line, []byte("\r")) {
		p.Warnf(at, "the script has CRLF line ends and will not start")
		return
	}
	for word := range strings.FieldsSeq(string(line)) {
		if path.Base(word) != "env" && word[0] != '-' {
			p.lintProgram(at, word)
			if isShell(word) {
				p.lintSyntax(at, text)
				p.lintShell(at, text)
			}
			return
		}
	}
}

const builtins = `. : [ alias bg break builtin cd command continue dirs disown echo eval exec exit false fg getopts hash jobs kill
mapfile popd printf pushd pwd read readarray return set shift shopt source test times trap true type ulimit umask unalias unset wait`

const maxScript = 64 << 10 // bounds the shell parser's recursion

// lintSyntax warns of a script that the shell cannot read. What follows an exit may be a payload.
func (p *planner) lintSyntax(at position, text []byte) {
	mayHavePayload := bytes.Contains(text, []byte("\nexit")) || bytes.Contains(text, []byte("\nexec "))
	if len(text) > maxScript || mayHavePayload {
		return
	}
	if _, err := syntax.NewParser().Parse(bytes.NewReader(text), ""); err != nil {
		p.Warnf(at, "the script has a syntax error at %v", err)
	}
}

// lintShell checks the commands that a script names literally.
func (p *planner) lintShell(at position, text []byte) {
	if len(text) > maxScript {
		return
	}
	file, err := syntax.NewParser().Parse(bytes.NewReader(text), "")
	if err != nil {
		return // it may carry a payload, or systemd's own quoting
	}
	defined := strings.Fields(builtins)
	var calls [][]string
	syntax.Walk(file, func(n syntax.Node) bool {
		if function, ok := n.(*syntax.FuncDecl); ok && function.Name != nil {
			defined = append(defined, function.Name.Value)
		} else if call, ok := n.(*syntax.CallExpr); ok && len(call.Args) > 0 {
			for words := callWords(call); words != nil; words = p.wrappedBy(at, words) {
				calls = append(calls, words)
			}
		}
		return true
	})
	known := map[string]bool{} // the programs that need no warning, or have had it
	for _, words := range calls {
		for _, program := range probed(words) {
			known[program] = true
		}
	}
	for _, words := range calls {
		program := words[0]
		if slices.Contains(defined, program) || strings.HasPrefix(program, "-") {
			continue
		}
		p.lintArguments(at, program, words[1:])
		if !known[program] {
			known[program] = true
			p.lintProgram(at, program)
		}
	}
}

// lintHealthCheck warns of a line that can never succeed, and so would guard no update.
func (p *planner) lintHealthCheck(at position, text []byte) {
	if bytes.HasPrefix(text, []byte("#!/")) {
		p.lintScript(at, bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")))
		return
	}
	if len(text) > maxScript {
		return
	}
	for _, line := range settingLines(text) {
		if _, err := syntax.NewParser().Parse(strings.NewReader(line), ""); err != nil {
			p.Warnf(at, "each line of a health check is a command of its own, and %.60q is incomplete or invalid; begin a script with #!/bin/sh", line)
			return
		}
	}
	p.lintShell(at, text)
}
