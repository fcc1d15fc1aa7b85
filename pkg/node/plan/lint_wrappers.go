package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

// commandWords returns the program and the arguments of a unit's command line, which is not blank.
func commandWords(line string) []string {
	words := systemdconf.Unquoted(line)
	if len(words) == 0 {
		return []string{""}
	}
	program := strings.TrimLeft(words[0], "@-:+!")
	hasOwnName := strings.Contains(strings.TrimSuffix(words[0], program), "@") && len(words) > 1
	if hasOwnName { // the second word is only argv[0]
		words = words[1:]
	}
	words[0] = program
	return words
}

// inlineScript returns the argument of a shell's option -c.
func inlineScript(words []string) (script string, isGiven bool) {
	if !isShell(words[0]) {
		return "", false
	}
	for i, word := range words[1:max(1, len(words)-1)] {
		if !strings.HasPrefix(word, "-") {
			break
		}
		if !strings.HasPrefix(word, "--") && strings.Contains(word, "c") {
			return words[i+2], true
		}
	}
	return "", false
}

// A wrapper is a program that runs its arguments as a command, on the same root.
type wrapper struct {
	switches, options string // without a value, and with one
	operands          int    // before the command
}

func wrappers() map[string]wrapper {
	return map[string]wrapper{
		"env":     {switches: "- -i --ignore-environment -S --split-string", options: "-u --unset -C --chdir"},
		"flock":   {switches: "-n --nonblock -s --shared -x -e --exclusive -o --close", options: "-w --wait --timeout -E --conflict-exit-code", operands: 1},
		"nice":    {options: "-n --adjustment"},
		"nohup":   {},
		"setsid":  {switches: "-f --fork -w --wait"},
		"sudo":    {switches: "-n -E -H", options: "-u --user -g --group"},
		"timeout": {switches: "--foreground --preserve-status", options: "-k --kill-after -s --signal", operands: 1},
	}
}

// wrappedBy returns the command that a program such as env runs, or nil. It gives up on what it does not
// know, and on a program that may be found through a PATH of the config's own.
func (p *planner) wrappedBy(at position, words []string) []string {
	w, isWrapper := wrappers()[path.Base(words[0])]
	if !isWrapper || !p.isOfImage(at, words[0]) {
		return nil
	}
	inner := w.command(words[1:])
	if len(inner) == 0 || !path.IsAbs(inner[0]) && (p.mentions("PATH=", "/run") || p.mentions("ExecSearchPath=", "/run")) {
		return nil
	}
	return inner
}

func (w wrapper) command(args []string) []string {
	for operands := w.operands; len(args) > 0; args = args[1:] {
		word := args[0]
		name, _, assigns := strings.Cut(word, "=")
		takesValue := slices.Contains(strings.Fields(w.options), name)
		splitsNext := (word == "-S" || word == "--split-string") && slices.Contains(strings.Fields(w.switches), word)
		switch {
		case splitsNext && len(args) > 1 && !strings.ContainsAny(args[1], `"'\`):
			args = slices.Concat(args[:1], strings.Fields(args[1]), args[2:])
		case takesValue && !assigns && len(args) > 1:
			args = args[1:]
		case takesValue, word == "--", slices.Contains(strings.Fields(w.switches), word):
		case strings.HasPrefix(word, "-"), strings.ContainsAny(name, " \t"):
			return nil
		case operands > 0:
			operands--
		case !assigns:
			return args
		}
	}
	return nil
}
