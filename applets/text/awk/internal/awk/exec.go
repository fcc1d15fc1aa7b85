package awk

import (
	"errors"
	"syscall"
)

// A flow says how execution goes on after a statement.
type flow uint8

const (
	onward flow = iota
	continuing
	breaking
	returning
	skippingRecord
	skippingFile
	exiting
)

const maxCalls = 10000

func (m *Machine) block(list []*node) flow {
	for _, n := range list {
		if f := m.exec(n); f != onward {
			return f
		}
	}
	return onward
}

func (m *Machine) exec(n *node) flow {
	if n == nil {
		return onward
	}
	switch m.line = n.line; n.op {
	case "{":
		return m.block(n.args)
	case "if":
		if m.test(n.args[0]) {
			return m.exec(n.args[1])
		}
		return m.exec(n.args[2])
	case "for", "while", "do":
		return m.loop(n)
	case opForIn:
		return m.forIn(n)
	case "break":
		return breaking
	case "continue":
		return continuing
	case "next":
		return skippingRecord
	case "nextfile":
		return skippingFile
	case "return":
		m.result = m.eval(n.args[0])
		return returning
	case "exit":
		if n.args[0] != nil {
			m.exitCode = m.eval(n.args[0]).integer() & 0xff
		}
		return exiting
	case "delete":
		if len(n.args) == 1 {
			m.array(n.args[0]).empty()
		} else {
			array, key := m.array(n.args[0]), m.key(n.args[1:])
			array.delete(key)
		}
	case "print", "printf":
		m.print(n)
	default:
		m.eval(n)
	}
	return onward
}

func (m *Machine) loop(n *node) flow {
	condition, step, body := n.args[1], n.args[2], n.args[3]
	m.eval(n.args[0])
	for first := n.op == "do"; first || condition == nil || m.test(condition); first = false {
		if f := m.exec(body); f == breaking {
			break
		} else if f > breaking {
			return f
		}
		m.eval(step)
	}
	return onward
}

func (m *Machine) forIn(n *node) flow {
	for _, e := range m.array(n.args[0]).entries() {
		m.store(m.place(n.args[1]), text(e.key))
		if f := m.exec(n.args[2]); f == breaking {
			break
		} else if f > breaking {
			return f
		}
	}
	return onward
}

func (m *Machine) call(n *node) value {
	f := &n.callee
	base := m.stackTop
	m.stackTop += f.params // calls among the arguments get the cells above
	for len(m.stack) < m.stackTop {
		m.stack = append(m.stack, new(cell))
	}
	locals := m.stack[base:m.stackTop]
	for i, local := range locals {
		*local = cell{}
		switch {
		case i >= len(n.args):
		case n.args[i].op == tName && m.variable(n.args[i]).kind == unsetKind:
			local.origin = m.variable(n.args[i])
			local.array = local.origin.array
		default:
			local.value = m.eval(n.args[i])
		}
	}
	if m.depth++; m.depth > maxCalls {
		panic(failf("calls nest more than %d deep", maxCalls))
	}
	m.locals, locals = locals, m.locals
	ended := m.exec(f.body)
	m.locals, m.depth, m.line = locals, m.depth-1, n.line
	m.stackTop = base
	switch ended {
	case onward:
		return value{}
	case returning:
		return m.result
	}
	panic(ended)
}

func (m *Machine) print(n *node) {
	var line string
	var few [8]value
	var operands []value // of printf, whose format is line
	switch args := n.args[1:]; {
	case n.op == "printf":
		line, operands = m.text(args[0]), m.appendValues(few[:0], args[1:])
	case len(args) == 0:
		line = m.field(0).s + m.string(m.ors.value)
	default:
		line = m.join(m.appendValues(few[:0], args), m.ofs, m.ofmt) + m.string(m.ors.value)
	}
	out := m.Out
	if n.args[0] != nil {
		out = m.output(n.text, m.text(n.args[0]))
	}
	var err error
	if n.op == "printf" {
		_, err = out.Write(appendFormat(out.AvailableBuffer(), line, operands, m.convfmt.s))
	} else {
		_, err = out.WriteString(line)
	}
	if out == m.Out || !errors.Is(err, syscall.EPIPE) { // a command need not read everything
		check(err)
	}
	if s := m.outputs["/dev/stderr"]; s != nil && out == s.writer {
		check(errors.Join(m.Out.Flush(), out.Flush()))
	}
}
