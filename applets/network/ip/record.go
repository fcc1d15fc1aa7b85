package ip

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A record is what ip says about one thing, as text and as JSON at once, so that the two
// cannot drift apart.
type record struct {
	text strings.Builder
	object
}

// An object is a JSON object whose members keep their order.
type object []member

type member struct {
	key   string
	value any // string, number, bool, nil, []string, object or []object
}

func (o *object) set(key string, value any) { *o = append(*o, member{key, value}) }

// say adds a value to both; format prints it.
func (r *record) say(key string, value any, format string) {
	r.set(key, value)
	if strings.Contains(format, "%") {
		fmt.Fprintf(&r.text, format, value)
	} else {
		r.text.WriteString(format)
	}
}

func (r *record) printf(format string, args ...any) { fmt.Fprintf(&r.text, format, args...) }

// flush prints all records.
func (t *tool) flush() error {
	if t.json {
		all := lists.Map(t.records, func(r *record) object { return r.object })
		p := printer{pretty: t.pretty}
		p.value(all)
		fmt.Fprintln(t.call.Out, p.String())
		return nil
	}
	for _, r := range t.records {
		text := strings.TrimSuffix(r.text.String(), "\n")
		if t.oneline {
			text = strings.ReplaceAll(text, "\n", `\`)
		}
		if text != "" {
			fmt.Fprintln(t.call.Out, text)
		}
	}
	return nil
}

// A printer writes JSON as iproute2 lays it out.
type printer struct {
	strings.Builder
	pretty bool
	depth  int
}

func (p *printer) value(v any) {
	switch v := v.(type) {
	case object:
		p.depth++
		p.WriteByte('{')
		for i, m := range v {
			if i > 0 {
				p.WriteByte(',')
			}
			p.line()
			p.scalar(m.key)
			p.WriteByte(':')
			if p.pretty {
				p.WriteByte(' ')
			}
			p.value(m.value)
		}
		p.depth--
		if len(v) > 0 {
			p.line()
		}
		p.WriteByte('}')
	case []object:
		list(p, v)
	case []string:
		list(p, v)
	default:
		p.scalar(v)
	}
}

func list[T any](p *printer, items []T) {
	p.depth++
	p.WriteByte('[')
	if p.pretty {
		p.WriteByte(' ')
	}
	for i, item := range items {
		if i > 0 {
			p.WriteByte(',')
		}
		p.value(item)
	}
	if p.pretty && len(items) > 0 {
		p.WriteByte(' ')
	}
	p.depth--
	p.WriteByte(']')
}

func (p *printer) line() {
	if p.pretty {
		p.WriteByte('\n')
		p.WriteString(strings.Repeat("    ", p.depth))
	}
}

func (p *printer) scalar(v any) {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // members hold only strings and numbers
	}
	p.Write(text)
}

// A namedBit is one of the kernel's flags, with the word that shows it.
type namedBit struct {
	bit  uint32
	name string
}
