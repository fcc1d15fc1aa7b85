package finding

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Some records in the store have what is wrong only as text: the failures of rollouts and of scheduled runs, and the
// warnings about images. This file makes findings of those. No other file reads the words of a finding.

// NotTriedAgain is in the stored warning about a tag that leads to an image with which a rollout has failed.
const NotTriedAgain = "is not tried again"

// FromStoredWarnings reads the warnings about an application's images, which are stored by topic.
func FromStoredWarnings(texts map[string]string, application string) (all []Finding) {
	for _, topic := range slices.Sorted(maps.Keys(texts)) {
		f := New(topic, "").WithStoredText(texts[topic])
		f.Application, f.Severity = application, Warning
		f.HasFailedImage = f.Kind == Image && strings.Contains(texts[topic], NotTriedAgain)
		all = append(all, f)
	}
	return all
}

var quotedCommand = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`'((?:sudo|df|\w+ctl)(?: [^' ]+)+)'`) })

// WithStoredText returns the finding with the cause and the advice of a text from the store, so that the commands in it get
// the options of the reader. The text does not choose the next command, because it may quote a container.
func (f Finding) WithStoredText(text string) Finding {
	f.Cause, f.Remedy = text, Remedy{}
	matches := quotedCommand().FindAllStringSubmatchIndex(text, -1)
	if len(matches) == 0 {
		return f
	}
	end := matches[0][0]
	if clause := strings.LastIndex(text[:end], "; "); clause >= 0 {
		end = clause
	}
	f.Cause = text[:end]
	for _, m := range matches {
		f.Remedy.Advice = append(f.Remedy.Advice, Phrase{text[end:m[0]], parseCommand(text[m[2]:m[3]])})
		end = m[1]
	}
	if end < len(text) {
		f.Remedy.Advice = append(f.Remedy.Advice, Phrase{Text: text[end:]})
	}
	return f
}

// parseCommand takes at least two words.
func parseCommand(line string) Command {
	words := strings.Split(line, " ")
	c := command(words[0], words[1], "", words[2:])
	if c.Program == "appctl" && len(c.Args) > 1 && c.Args[0] == "-p" {
		c.Application, c.Args = c.Args[1], c.Args[2:]
	}
	return c
}
