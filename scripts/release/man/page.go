package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/scripts/checks"
)

// page returns man(7) source. The first topic is the program, and related are the names of all pages.
func page(name string, topics []checks.Topic, related []string) string {
	var p roff
	program := parse(topics[0].Help)
	p.request("TH", fmt.Sprintf(`%s 1 "" corebox "corebox manual"`, escape(strings.ToUpper(name))))
	p.request("ad", "l")
	p.request("nh", "")
	p.request("SH", "NAME")
	p.text(name + " - " + strings.TrimSuffix(program.summary, "."))
	p.request("SH", "SYNOPSIS")
	p.request("B", escape(program.usage))
	p.request("SH", "DESCRIPTION")
	p.body(program)
	if len(topics) > 1 {
		p.request("SH", "COMMANDS")
	}
	for _, topic := range topics[1:] {
		p.request("SS", escape(topic.Title))
		if topic.SameAs != "" {
			p.text("The same as " + topic.SameAs + ".")
			continue
		}
		command := parse(topic.Help)
		p.request("B", escape(command.usage))
		p.request("PP", "")
		p.body(command)
	}
	p.request("SH", "SEE ALSO")
	others := slices.DeleteFunc(slices.Clone(related), func(other string) bool { return other == name })
	p.text(strings.Join(others, "(1), ") + "(1)")
	return p.String()
}

// A help is the output of --help, in its parts.
type help struct {
	usage, summary string
	rest           []string // lines
}

func parse(text string) help {
	usage, rest, _ := strings.Cut(text, "\n")
	summary, rest, _ := strings.Cut(strings.TrimLeft(rest, "\n"), "\n")
	return help{usage: strings.TrimSpace(strings.TrimPrefix(usage, "Usage:")), summary: summary, rest: strings.Split(rest, "\n")}
}

type roff struct{ strings.Builder }

func (r *roff) request(name, arguments string) {
	r.WriteString(strings.TrimSpace("."+name+" "+arguments) + "\n")
}

// text writes a line that roff never takes for a request.
func (r *roff) text(line string) { r.WriteString(`\&` + escape(line) + "\n") }

func escape(text string) string {
	return strings.NewReplacer(`\`, `\e`, `-`, `\-`, `'`, `\(aq`, `"`, `\(dq`, "`", `\(ga`, `~`, `\(ti`, `^`, `\(ha`).Replace(text)
}

// body writes headings in bold, rows of two columns as tagged paragraphs, and examples as they are.
func (r *roff) body(h help) {
	const deepestRow = 8 // a line that is indented further continues the row above it
	r.text(h.summary)
	inExample := false
	for _, line := range h.rest {
		text := strings.TrimSpace(line)
		indent := len(line) - len(strings.TrimLeft(line, " "))
		tag, description, twoColumns := strings.Cut(text, "  ")
		switch {
		case text == "":
			r.request("PP", "")
		case indent == 0 && strings.HasSuffix(text, ":"):
			inExample = strings.HasPrefix(text, "Example")
			r.request("B", escape(text))
		case indent == 0, indent > deepestRow:
			r.text(text)
		case inExample || !twoColumns:
			r.request("RS", "")
			r.text(text)
			r.request("RE", "")
		default:
			r.request("TP", "")
			r.request("B", escape(tag))
			r.text(strings.TrimSpace(description))
		}
	}
}
