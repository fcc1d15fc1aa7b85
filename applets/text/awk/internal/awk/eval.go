package awk

import (
	"cmp"
	"math"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

func (m *Machine) string(v value) string { return v.format(m.convfmt.s) }
func (m *Machine) text(n *node) string   { return m.string(m.eval(n)) }

func (m *Machine) values(list []*node) []value {
	return m.appendValues(make([]value, 0, len(list)), list)
}

func (m *Machine) appendValues(values []value, list []*node) []value {
	for _, n := range list {
		values = append(values, m.eval(n))
	}
	return values
}

func (m *Machine) join(values []value, separator, layout *cell) string {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = v.format(layout.s)
	}
	return strings.Join(texts, m.string(separator.value))
}

func (m *Machine) key(subscripts []*node) string {
	if len(subscripts) == 1 {
		return m.text(subscripts[0])
	}
	return m.join(m.values(subscripts), m.subsep, m.convfmt)
}

// A form tells the most frequent expressions apart, faster than their op does.
type form uint8

const (
	otherForm form = iota
	constantForm
	variableForm
	arithmeticForm
	comparisonForm
	choiceForm
	callForm
)

func formOf(op string) form {
	switch op {
	case tNumber:
		return constantForm
	case tName:
		return variableForm
	case "+", "-", "*", "/", "%", "^":
		return arithmeticForm
	case "<", "<=", "==", "!=", ">=", ">":
		return comparisonForm
	case "?":
		return choiceForm
	case tCall:
		return callForm
	}
	return otherForm
}

func (m *Machine) eval(n *node) value {
	if n == nil {
		return value{}
	}
	switch n.form {
	case constantForm:
		return n.value
	case variableForm:
		if c := m.variable(n); c.array == nil && c != m.nf {
			return c.value
		}
	case arithmeticForm:
		return number(calculate(n.op, m.eval(n.args[0]).number(), m.eval(n.args[1]).number()))
	case comparisonForm:
		return boolean(m.test(n))
	case choiceForm:
		if m.test(n.args[0]) {
			return m.eval(n.args[1])
		}
		return m.eval(n.args[2])
	case callForm:
		return m.call(n)
	}
	return m.evalOther(n)
}

// test evaluates a condition.
func (m *Machine) test(n *node) bool {
	if n.form != comparisonForm {
		return m.eval(n).truth()
	}
	x, y := m.eval(n.args[0]), m.eval(n.args[1])
	if x.kind == numberKind && y.kind == numberKind || x.numeric() && y.numeric() {
		return compare(n.op, x.number(), y.number())
	}
	return compare(n.op, m.string(x), m.string(y))
}

func (m *Machine) evalOther(n *node) value {
	switch a := n.args; n.op {
	case tName, "[", "$":
		return m.load(m.place(n))
	case tRegexp:
		return boolean(n.re.Match(posixre.Bytes(m.field(0).s)))
	case "(":
		if len(a) > 1 {
			panic(failf("a list in parentheses must be followed by `in`"))
		}
		return m.eval(a[0])
	case opAssign, opPostfix:
		return m.update(n)
	case "||":
		return boolean(m.test(a[0]) || m.test(a[1]))
	case "&&":
		return boolean(m.test(a[0]) && m.test(a[1]))
	case "!":
		return boolean(!m.test(a[0]))
	case "in":
		array, key := m.array(a[0]), m.key(a[1:])
		return boolean(array.find(key) != nil)
	case "~", "!~":
		s := m.text(a[0])
		return boolean(m.pattern(a[1]).Match(posixre.Bytes(s)) == (n.op == "~"))
	case opConcat:
		return text(m.joiner.Join(m.text(a[0]), m.text(a[1])))
	case tBuiltin:
		return n.run(m, a)
	default:
		return integer(m.getline(n))
	}
}

func (m *Machine) update(n *node) value {
	target, v := m.place(n.args[0]), m.eval(n.args[1])
	var old float64
	if n.text != "" {
		old = m.load(target).number()
		v = number(calculate(n.text, old, v.number()))
	}
	if m.store(target, v); n.op == opPostfix {
		return number(old)
	}
	return v
}

func compare[T cmp.Ordered](op string, x, y T) bool {
	if op == "!=" {
		return x != y
	}
	return op[0] == '<' && x < y || op[0] == '>' && x > y || len(op) == 2 && x == y
}

func calculate(op string, x, y float64) float64 {
	switch {
	case op == "+":
		return x + y
	case op == "-":
		return x - y
	case op == "*":
		return x * y
	case op == "^":
		return math.Pow(x, y)
	case y == 0:
		panic(failf("division by zero"))
	case op == "/":
		return x / y
	}
	return remainder(x, y)
}

// remainder is math.Mod, which takes a step for each bit of the quotient.
func remainder(x, y float64) float64 {
	const exact = 1 << 53
	if x >= 0 && x < exact && y >= 1 && y < exact && x == math.Trunc(x) && y == math.Trunc(y) {
		return math.Copysign(float64(int64(x)%int64(y)), x)
	}
	return math.Mod(x, y)
}

// A place is what can be assigned to: a variable, an element, or else a field. An element
// is created only on use, so that a[k] = k in a sees the array as it was.
type place struct {
	cell  *cell
	array *table
	key   string
	field int
}

func (m *Machine) variable(n *node) *cell {
	if n.cell != nil {
		return n.cell
	}
	return m.locals[n.local]
}

func (m *Machine) array(n *node) *table {
	if n.op != tName {
		panic(failf("expected the name of an array"))
	}
	return m.variable(n).elements(n.text)
}

// place evaluates the subscripts of a target; nil is $0.
func (m *Machine) place(n *node) place {
	switch {
	case n == nil:
		return place{}
	case n.op == "$":
		return place{field: m.eval(n.args[0]).integer()}
	case n.op == "[":
		return place{array: m.array(n.args[0]), key: m.key(n.args[1:])}
	case n.op != tName:
		panic(failf("only a variable, an element or a field can be assigned to"))
	case m.variable(n).array != nil:
		panic(failf("%s is an array", n.text))
	}
	return place{cell: m.variable(n)}
}

func (m *Machine) load(p place) value {
	switch {
	case p.array != nil:
		return *p.array.element(p.key)
	case p.cell == nil:
		return m.field(p.field)
	case p.cell == m.nf:
		return integer(len(m.fields()))
	}
	return p.cell.value
}

func (m *Machine) store(p place, v value) {
	switch {
	case p.array != nil:
		*p.array.element(p.key) = v
	case p.cell == nil:
		m.setField(p.field, v)
	case p.cell == m.nf:
		m.resize(v.integer())
	default:
		p.cell.value = v
	}
}

func (m *Machine) pattern(n *node) *posixre.Regexp {
	if n.op == tRegexp {
		return n.re
	}
	return m.compiled(m.text(n))
}

// search returns the first matches, or all for a negative limit. They are valid until the next search.
// Each has size numbers, which begin with its start and its end.
func (m *Machine) search(re *posixre.Regexp, s string, limit int) (matches []int, size int) {
	m.matches, size = re.AppendAll(m.matches[:0], posixre.Bytes(s), limit, false)
	return m.matches, size
}

func (m *Machine) compiled(source string) *posixre.Regexp {
	const cacheSize = 500
	if m.regexps[source] == nil {
		re, err := compile(source)
		if check(err); len(m.regexps) == cacheSize {
			clear(m.regexps)
		}
		m.regexps[source] = re
	}
	return m.regexps[source]
}
