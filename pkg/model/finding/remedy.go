package finding

import (
	"cmp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/advice"
)

// A Command is a command line that a person can type. Its words are quoted for a shell already.
type Command struct {
	// Program is appctl or nodectl for the workstation, and sudo for the finding's node.
	Program string `json:"program"`
	advice.Command
}

func command(program, verb, application string, args []string) Command {
	return Command{program, advice.Command{Verb: verb, Application: application, Args: args}}
}

// Appctl returns a command for an application, or for none if its name is empty.
func Appctl(verb, application string, args ...string) Command {
	return command("appctl", verb, application, args)
}

// Nodectl returns a command for the cluster, which takes an operator's credentials.
func Nodectl(verb string, args ...string) Command { return command("nodectl", verb, "", args) }

// OnNode returns a command that the user core can type on the finding's node.
func OnNode(program string, args ...string) Command { return command("sudo", program, "", args) }

// Line returns the command as it is typed, with the options of the command that a person has just typed.
func (c Command) Line(w advice.Words) string {
	if c.Program == "appctl" {
		return w.Line(c.Command)
	}
	words := append([]string{c.Program, c.Verb}, c.Args...)
	if c.Program == "nodectl" && w.Context != "" {
		words = append(words, "--context", w.Context)
	}
	return strings.Join(words, " ")
}

// A Remedy says what to do about a finding.
type Remedy struct {
	// Next is the command to type now. If it is missing, Finding.Next takes the default command for the kind.
	Next Command `json:"next,omitzero"`
	// Advice continues the sentence of the cause.
	Advice []Phrase `json:"advice,omitempty"`
}

// A Phrase is some text, and the command that is quoted after it, if any.
type Phrase struct {
	Text    string  `json:"text"`
	Command Command `json:"command,omitzero"`
}

// Advise returns a remedy whose advice has a command at each %s. The last command is the command to type next.
func Advise(format string, commands ...Command) Remedy {
	r := Suggest(format, commands...)
	r.Next = commands[len(commands)-1]
	return r
}

// Suggest is Advise for commands that cannot be typed as they are, or that need a decision first.
func Suggest(format string, commands ...Command) (r Remedy) {
	rest := "; " + format
	for _, c := range commands {
		var text string
		text, rest, _ = strings.Cut(rest, "%s")
		r.Advice = append(r.Advice, Phrase{text, c})
	}
	if rest != "" {
		r.Advice = append(r.Advice, Phrase{Text: rest})
	}
	return r
}

// See is the advice to look at a command's output.
func See(c Command) Remedy { return Advise("see %s", c) }

// Then returns the remedy with further advice.
func (r Remedy) Then(more Remedy) Remedy {
	return Remedy{Next: more.Next, Advice: slices.Concat(r.Advice, more.Advice)}
}

func (r Remedy) text(w advice.Words) (text string) {
	for _, p := range r.Advice {
		text += p.Text
		if p.Command.Program != "" {
			text += "'" + p.Command.Line(w) + "'"
		}
	}
	return text
}

// Next returns the command to type now, and where to type it: on a node, "a replica" or "your workstation".
func (f Finding) Next() (c Command, where string) {
	c = f.Remedy.Next
	if c.Program == "" {
		c = f.usualCommand()
	}
	if c.Program == "sudo" {
		return c, cmp.Or(f.Node, "a replica")
	}
	return c, "your workstation"
}

func (f Finding) usualCommand() Command {
	if f.Application != "" && f.Kind != Domain {
		return Appctl("status", f.Application)
	}
	if next := f.Kind.Traits().Next; next.Program != "" {
		return next
	}
	return OnNode("journalctl", "-u", "noded")
}
