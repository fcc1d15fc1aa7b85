// Package advice has the commands that messages recommend, and writes them in the words of the program that was typed.
// It runs wherever a message is made: on the workstation for refusals and the status, and in noded for notifications.
package advice

import (
	"slices"
	"strings"
)

// A Command is a command line of appctl, for an application.
type Command struct {
	Verb        string   `json:"verb"`
	Application string   `json:"application,omitempty"` // empty for a verb that is about the whole cluster
	Args        []string `json:"args,omitempty"`
}

// Words say how commands are written. The zero value writes appctl's.
type Words struct {
	// OfNodectl prefers the verbs of `nodectl group`, where it has a verb that does the same.
	OfNodectl bool
	// Context is the name of a context that the command or its project has chosen. Without it, advice would act on the current context.
	Context string
	// Project has the options that choose the project's files, such as -f, ready for a shell. A deploy needs them instead of the name.
	Project []string
}

// groupVerb returns the verb of `nodectl group` that does what a verb of appctl does, or "".
func groupVerb(verb string) string {
	switch verb {
	case "deploy":
		return "set"
	case "rm":
		return "delete"
	case "ls":
		return "list"
	case "status", "history", "rollback", "move", "backup", "snapshots", "restore", "run-job", "rename":
		return verb
	}
	return ""
}

// Line returns a command as it is typed.
func (w Words) Line(c Command) string {
	if verb := groupVerb(c.Verb); w.OfNodectl && verb != "" {
		return join([]string{"nodectl", "group", verb, c.Application}, c.Args)
	}
	words := []string{"appctl"}
	if w.Context != "" {
		words = append(words, "--context", w.Context)
	}
	words = append(words, c.Verb)
	switch {
	case c.Verb == "deploy" && len(w.Project) > 0:
		words = append(words, w.Project...)
	case c.Application != "":
		words = append(words, "-p", c.Application)
	}
	return join(words, c.Args)
}

// Quote returns a command in the quotes that it has within a sentence.
func (w Words) Quote(verb, application string, args ...string) string {
	return "'" + w.Line(Command{verb, application, args}) + "'"
}

// Subject returns what a sentence calls an application.
func (w Words) Subject(application string) string {
	if w.OfNodectl {
		return "group " + application
	}
	return application
}

func join(words, args []string) string {
	isEmpty := func(word string) bool { return word == "" }
	return strings.Join(slices.DeleteFunc(slices.Concat(words, args), isEmpty), " ")
}

// OfAppctl returns the words for a command with options that only appctl has.
func (w Words) OfAppctl() Words {
	w.OfNodectl = false
	return w
}
