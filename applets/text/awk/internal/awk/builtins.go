package awk

import (
	"math"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/posixre"
	"github.com/corebox-os/corebox/pkg/tools/chars"
)

type builtin struct {
	least, most int // arguments
	run         func(m *Machine, args []*node) value
}

// Not a sync.OnceValue, whose initializer would refer to itself through eval.
var (
	builtinsOnce  sync.Once
	builtinsTable map[string]builtin
)

func builtins() map[string]builtin {
	builtinsOnce.Do(func() { builtinsTable = makeBuiltins() })
	return builtinsTable
}

func makeBuiltins() map[string]builtin {
	numeric := func(f func(float64) float64) builtin {
		return builtin{1, 1, func(m *Machine, a []*node) value { return number(f(m.eval(a[0]).number())) }}
	}
	return map[string]builtin{
		"cos": numeric(math.Cos), "sin": numeric(math.Sin), "exp": numeric(math.Exp),
		"log": numeric(math.Log), "sqrt": numeric(math.Sqrt), "int": numeric(math.Trunc),
		"atan2": {2, 2, func(m *Machine, a []*node) value {
			return number(math.Atan2(m.eval(a[0]).number(), m.eval(a[1]).number()))
		}},
		"rand":    {0, 0, func(m *Machine, _ []*node) value { return number(float64(m.random.Uint64()>>11) / (1 << 53)) }},
		"srand":   {0, 1, (*Machine).srand},
		"length":  {0, 1, (*Machine).length},
		"index":   {2, 2, (*Machine).index},
		"substr":  {2, 3, (*Machine).substr},
		"match":   {2, 2, (*Machine).match},
		"split":   {2, 3, (*Machine).split},
		"sprintf": {1, math.MaxInt, (*Machine).sprintf},
		"sub":     {2, 3, func(m *Machine, a []*node) value { return m.substitute(a, 1) }},
		"gsub":    {2, 3, func(m *Machine, a []*node) value { return m.substitute(a, -1) }},
		"tolower": {1, 1, func(m *Machine, a []*node) value { return changeCase(m.text(a[0]), strings.ToLower) }},
		"toupper": {1, 1, func(m *Machine, a []*node) value { return changeCase(m.text(a[0]), strings.ToUpper) }},
		"close":   {1, 1, func(m *Machine, a []*node) value { return integer(m.close(m.text(a[0]))) }},
		"system":  {1, 1, func(m *Machine, a []*node) value { return integer(status(m.command(m.text(a[0])).Run())) }},
		"fflush":  {0, 1, (*Machine).fflush},
	}
}

func (m *Machine) fflush(args []*node) value {
	if len(args) > 0 {
		if name := m.text(args[0]); m.outputs[name] == nil && name != "" && name != "/dev/stdout" {
			return number(-1)
		}
	}
	m.flush()
	return number(0)
}

func (m *Machine) srand(args []*node) value {
	previous := m.seed
	if m.seed = float64(time.Now().Unix()); len(args) > 0 {
		m.seed = m.eval(args[0]).number()
	}
	m.random.Seed(0, math.Float64bits(m.seed))
	return number(previous)
}

func (m *Machine) length(args []*node) value {
	switch {
	case len(args) == 0:
		return integer(m.cursor.Count(m.field(0).s))
	case args[0].op == tName && m.variable(args[0]).array != nil:
		return integer(m.array(args[0]).length())
	}
	return integer(m.cursor.Count(m.text(args[0])))
}

func (m *Machine) index(args []*node) value {
	if before, _, found := strings.Cut(m.text(args[0]), m.text(args[1])); found {
		return integer(utf8.RuneCountInString(before) + 1)
	}
	return number(0)
}

func (m *Machine) substr(args []*node) value {
	s, skip, count := m.text(args[0]), m.eval(args[1]).integer()-1, math.MaxInt
	if len(args) > 2 {
		count = m.eval(args[2]).integer()
	}
	return text(m.cursor.Slice(s, skip, count))
}

func (m *Machine) match(args []*node) value {
	s, start, length := m.text(args[0]), 0, -1
	if at, _ := m.search(m.pattern(args[1]), s, 1); len(at) > 0 {
		start, length = chars.Count(s[:at[0]])+1, chars.Count(s[at[0]:at[1]])
	}
	m.rstart.value, m.rlength.value = integer(start), integer(length)
	return integer(start)
}

func (m *Machine) split(args []*node) value {
	s, array, fs := m.text(args[0]), m.array(args[1]), m.string(m.fs.value)
	var re *posixre.Regexp
	if len(args) > 2 {
		if re = args[2].re; re == nil {
			fs = m.text(args[2])
		} else if re.IsEmpty() {
			fs, re = "", nil // into characters
		}
	}
	array.empty()
	array.pieces = m.appendFields(array.pieces, s, fs, re)
	return integer(len(array.pieces))
}

func (m *Machine) sprintf(args []*node) value {
	var few [8]value
	var short [128]byte
	return text(string(appendFormat(short[:0], m.text(args[0]), m.appendValues(few[:0], args[1:]), m.convfmt.s)))
}

func (m *Machine) substitute(args []*node, limit int) value {
	re, with, target := m.pattern(args[0]), m.text(args[1]), place{}
	if len(args) > 2 {
		target = m.place(args[2])
	}
	s, done := m.string(m.load(target)), 0
	matches := re.Spans(posixre.Bytes(s), limit)
	var out strings.Builder
	for _, at := range matches {
		out.WriteString(s[done:at[0]])
		for i := 0; i < len(with); i++ {
			if with[i] == '&' {
				out.WriteString(s[at[0]:at[1]])
				continue
			}
			if strings.HasPrefix(with[i:], `\&`) || strings.HasPrefix(with[i:], `\\`) {
				i++
			}
			out.WriteByte(with[i])
		}
		done = at[1]
	}
	if matches != nil {
		m.store(target, text(out.String()+s[done:]))
	}
	return integer(len(matches))
}

// changeCase leaves bytes that are not UTF-8 as they are.
func changeCase(s string, change func(string) string) value {
	if utf8.ValidString(s) {
		return text(change(s))
	}
	parts := strings.Split(s, "")
	for i, c := range parts {
		if utf8.ValidString(c) {
			parts[i] = change(c)
		}
	}
	return text(strings.Join(parts, ""))
}
