package awk

import (
	"bytes"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

const (
	maxRecord = 256 << 20
	maxFields = 1 << 20 // that an assignment may create
)

// A record is $0 and its fields. Each is computed from the other when it is needed.
type record struct {
	line           string
	fields         []value
	fs             string // as it was when the line was set
	ofs            cell   // as it was when a field was set
	split, changed bool
}

func (m *Machine) setRecord(line string) {
	m.record = record{line: line, fields: m.record.fields[:0], fs: m.string(m.fs.value)}
}

func (m *Machine) fields() []value {
	r := &m.record
	if !r.split {
		lines := []string{r.line}
		if m.string(m.rs.value) == "" && len(r.fs) == 1 { // in a paragraph, newlines separate too
			lines = strings.Split(r.line, "\n")
		}
		for _, line := range lines {
			r.fields = m.appendFields(r.fields, line, r.fs, nil)
		}
		r.split = true
	}
	return r.fields
}

// appendFields splits s at re or, if that is nil, as FS would.
func (m *Machine) appendFields(fields []value, s, fs string, re *posixre.Regexp) []value {
	if re == nil && len(fs) > 1 {
		re = m.compiled(fs)
	}
	switch {
	case s == "":
	case re != nil:
		from := 0
		matches, size := m.search(re, s, -1)
		for i := 0; i < len(matches); i += size {
			if start, end := matches[i], matches[i+1]; start < end {
				fields, from = append(fields, input(s[from:start])), end
			}
		}
		fields = append(fields, input(s[from:]))
	case fs == " ":
		for field, rest := cutWord(s); field != ""; field, rest = cutWord(rest) {
			fields = append(fields, input(field))
		}
	default:
		for field := range strings.SplitSeq(s, fs) {
			fields = append(fields, input(field))
		}
	}
	return fields
}

// cutWord returns the first field of the default FS, which is empty if there is none.
func cutWord(s string) (word, rest string) {
	isBlank := func(b byte) bool { return b <= ' ' && (b == ' ' || b == '\t' || b == '\n') }
	start := 0
	for start < len(s) && isBlank(s[start]) {
		start++
	}
	end := start
	for end < len(s) && !isBlank(s[end]) {
		end++
	}
	return s[start:end], s[end:]
}

func (m *Machine) field(i int) value {
	switch r := &m.record; {
	case i < 0:
		panic(failf("there is no field %d", i))
	case i == 0:
		if r.changed {
			r.line, r.changed = m.join(r.fields, &r.ofs, m.convfmt), false
		}
		return input(r.line)
	case i <= len(m.fields()):
		return r.fields[i-1]
	}
	return input("")
}

func (m *Machine) setField(i int, v value) {
	switch {
	case i < 0:
		panic(failf("there is no field %d", i))
	case i == 0:
		m.setRecord(m.string(v))
	default:
		m.resize(max(i, len(m.fields())))
		m.record.fields[i-1] = v
	}
}

func (m *Machine) resize(count int) {
	fields := m.fields()
	if count < 0 || count > max(maxFields, len(fields)) {
		panic(failf("cannot make %d fields; the limit is %d", count, maxFields))
	}
	for len(fields) < count {
		fields = append(fields, input(""))
	}
	m.record.fields, m.record.ofs, m.record.changed = fields[:count], *m.ofs, true
}

// scanRecord is a bufio.SplitFunc that follows RS.
func (m *Machine) scanRecord(data []byte, atEOF bool) (int, []byte, error) {
	rs, from := m.string(m.rs.value), 0
	if rs == "" {
		rs, from = `\n\n+|\n$`, len(data)-len(bytes.TrimLeft(data, "\n"))
	}
	if len(rs) == 1 {
		if i := bytes.IndexByte(data, rs[0]); i >= 0 {
			return i + 1, data[:i], nil
		}
	} else {
		for at := from; at < len(data); {
			found := m.compiled(rs).Spans(data[at:], 1)
			if found == nil || at+found[0][1] == len(data) && !atEOF { // more input may extend it
				break
			}
			match := found[0]
			if match[0] < match[1] {
				return at + match[1], data[from : at+match[0]], nil
			}
			at += match[1] + 1
		}
	}
	if atEOF && from < len(data) {
		return len(data), data[from:], nil
	}
	return 0, nil, nil
}
