package lxc

import (
	"fmt"
	"slices"
	"strings"
)

// The part of Django's (and pongo2's) templates that images use:
//
//	{{ container.name }}   {{ config_get("user.user-data", properties.default) }}
//	{% if A == "x" and not B %} ... {% elif C != D or E %} ... {% else %} ... {% endif %}
//	{# a comment #}
//
// A filter default:"x" is known as well. Loops, macros and other filters are not: a template
// with one is refused when its image is loaded.

// A node prints itself.
type node interface {
	render(*strings.Builder, values)
}

type nodes []node

func (list nodes) render(out *strings.Builder, v values) {
	for _, n := range list {
		n.render(out, v)
	}
}

type text string

func (t text) render(out *strings.Builder, _ values) { out.WriteString(string(t)) }

// A choice is an if with all its branches; that of else asks for nothing.
type choice []branch

type branch struct {
	when expression
	then nodes
}

func (c choice) render(out *strings.Builder, v values) {
	for _, b := range c {
		if b.when == nil || truth(b.when(v)) {
			b.then.render(out, v)
			return
		}
	}
}

// An expression has a text as its value; the empty one is false.
type expression func(values) string

func (e expression) render(out *strings.Builder, v values) { out.WriteString(e(v)) }

type values struct {
	maps map[string]map[string]string
	own  map[string]string
}

func truth(value string) bool { return value != "" && value != "false" && value != "0" }

func bool2text(b bool) string {
	if b {
		return "true"
	}
	return ""
}

// A piece of a template is a text, or stands between {{ }}, {% %} or {# #}.
type piece struct {
	kind byte // 0, '{', '%' or '#'
	text string
	line int
}

func split(template string) (pieces []piece, err error) {
	line := 1
	for template != "" {
		at := -1
		for i := 0; i+1 < len(template) && at < 0; i++ {
			if template[i] == '{' && strings.IndexByte("{%#", template[i+1]) >= 0 {
				at = i
			}
		}
		if at < 0 {
			return append(pieces, piece{0, template, line}), nil
		}
		before, rest := template[:at], template[at+2:]
		kind := template[at+1]
		closing := string(kind) + "}"
		if kind == '{' {
			closing = "}}"
		}
		inner, after, ok := strings.Cut(rest, closing)
		line += strings.Count(before, "\n")
		if !ok {
			return nil, fmt.Errorf("line %d: %s is missing", line, closing)
		}
		if strings.HasPrefix(inner, "-") {
			inner, before = inner[1:], strings.TrimRight(before, " \t\r\n")
		}
		next := after
		if strings.HasSuffix(inner, "-") {
			inner, next = inner[:len(inner)-1], strings.TrimLeft(after, " \t\r\n")
		}
		pieces = append(pieces, piece{0, before, line}, piece{kind, strings.TrimSpace(inner), line})
		line += strings.Count(inner, "\n") + strings.Count(after[:len(after)-len(next)], "\n")
		template = next
	}
	return pieces, nil
}

func parse(template string) (nodes, error) {
	pieces, err := split(template)
	if err != nil {
		return nil, err
	}
	list, end, rest, err := body(pieces, 0)
	if err == nil && end != "" {
		err = fmt.Errorf("line %d: %s without an if", rest[0].line, end)
	}
	return list, err
}

// deepest is how many ifs can be in each other.
const deepest = 50

// body parses up to the tag that ends an if's branch, which it returns with the pieces from
// there on; at the end of the template it is "".
func body(pieces []piece, depth int) (list nodes, end string, rest []piece, err error) {
	for len(pieces) > 0 {
		p := pieces[0]
		switch p.kind {
		case 0:
			list = append(list, text(p.text))
		case '{':
			e, err := compile(p.text)
			if err != nil {
				return nil, "", nil, fmt.Errorf("line %d: %w", p.line, err)
			}
			list = append(list, e)
		case '%':
			tag, _, _ := strings.Cut(p.text, " ")
			switch {
			case slices.Contains([]string{"elif", "else", "endif"}, tag):
				return list, tag, pieces, nil
			case tag != "if":
				return nil, "", nil, fmt.Errorf("line %d: the tag %q is not supported; only if is", p.line, tag)
			case depth == deepest:
				return nil, "", nil, fmt.Errorf("line %d: more than %d nested ifs", p.line, deepest)
			}
			var c choice
			if c, pieces, err = condition(pieces, depth); err != nil {
				return nil, "", nil, err
			}
			list = append(list, c)
		}
		pieces = pieces[1:]
	}
	return list, "", nil, nil
}

// condition parses an if, and returns the pieces from its endif on.
func condition(pieces []piece, depth int) (c choice, _ []piece, err error) {
	start := pieces[0].line
	for {
		p, b := pieces[0], branch{}
		tag, when, _ := strings.Cut(p.text, " ")
		if tag != "else" {
			if b.when, err = compile(when); err != nil {
				return nil, nil, fmt.Errorf("line %d: %w", p.line, err)
			}
		}
		var end string
		if b.then, end, pieces, err = body(pieces[1:], depth+1); err != nil {
			return nil, nil, err
		}
		c = append(c, b)
		switch {
		case end == "endif":
			return c, pieces, nil
		case end == "":
			return nil, nil, fmt.Errorf("line %d: the if has no endif", start)
		case tag == "else":
			return nil, nil, fmt.Errorf("line %d: %s after else", pieces[0].line, end)
		}
	}
}
