// Package column prints processes as ps does: the columns by their names, their widths
// and how they share a line. It is pure but for what a proc.Dir reads on demand.
package column

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/base/proc"
)

// A View is what columns need to know besides the process.
type View struct {
	Dir       proc.Dir
	Names     *owner.Names
	Terminals proc.Terminals
	Memory    uint64        // bytes in the machine
	Uptime    time.Duration // when the processes were read
	Now       time.Time     // the same moment

	PIDWidth int // digits of the largest PID

	Indent map[int]string // drawn before the command, by PID: a tree
}

// NewView reads what is the same for all processes.
func NewView(dir proc.Dir, now time.Time) (*View, error) {
	memory, err := dir.Memory()
	if err != nil {
		return nil, err
	}
	uptime, err := dir.Uptime()
	if err != nil {
		return nil, err
	}
	return &View{
		Dir: dir, Names: &owner.Names{}, Terminals: dir.Terminals(),
		Memory: memory.Total, Uptime: uptime, Now: now, PIDWidth: dir.PIDWidth(),
	}, nil
}

const pidWidth = 0

// A Column shows one fact about a process.
type Column struct {
	Names  string // separated by blanks; the first is the usual one
	Header string
	Width  int  // pidWidth is that of the View
	Left   bool // aligned

	Number func(*View, *proc.Process) int64  // sorts, and is what is shown when Text is nil
	Text   func(*View, *proc.Process) string // sorts when Number is nil
}

func (c Column) text(v *View, p *proc.Process) string {
	if c.Text != nil {
		return c.Text(v, p)
	}
	return strconv.FormatInt(c.Number(v, p), 10)
}

// Compare orders two processes by a column.
func (c Column) Compare(v *View, a, b *proc.Process) int {
	if c.Number != nil {
		return cmp.Compare(c.Number(v, a), c.Number(v, b))
	}
	return strings.Compare(c.Text(v, a), c.Text(v, b))
}

// Find returns the column with a name.
func Find(name string) (Column, error) {
	for _, c := range all() {
		if slices.Contains(strings.Fields(c.Names), name) {
			return c, nil
		}
	}
	return Column{}, fmt.Errorf("unknown column %s; choose from: %s", name, strings.Join(names(), " "))
}

func names() []string {
	return lists.Map(all(), func(c Column) string { return strings.Fields(c.Names)[0] })
}

// Parse reads a list as after -o: "pid,user:12,comm=NAME".
func Parse(list string) ([]Column, error) {
	var columns []Column
	for item := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || r == ' ' }) {
		name, header, renamed := strings.Cut(item, "=")
		name, width, sized := strings.Cut(name, ":")
		c, err := Find(name)
		if err != nil {
			return nil, err
		}
		if renamed {
			c.Header = header
			if c.Width != pidWidth {
				c.Width = max(c.Width, len(header))
			}
		}
		if sized {
			if c.Width, err = strconv.Atoi(width); err != nil || c.Width < 1 {
				return nil, fmt.Errorf("the width of column %s is not a number above 0: %q", name, width)
			}
		}
		columns = append(columns, c)
	}
	return columns, nil
}

// Print writes a line per process, no longer than width; 0 is no limit. Without a single
// header text there is no header line.
func Print(w io.Writer, v *View, columns []Column, processes []*proc.Process, header bool, width int) {
	columns = slices.Clone(columns)
	headers := make([]string, len(columns))
	for i, c := range columns {
		headers[i] = c.Header
		if c.Width == pidWidth {
			columns[i].Width = max(v.PIDWidth, len(c.Header))
		}
	}
	if header && strings.Join(headers, "") != "" {
		printLine(w, columns, headers, width, false)
	}
	for _, p := range processes {
		for i, c := range columns {
			headers[i] = c.text(v, p)
		}
		printLine(w, columns, headers, width, true)
	}
}

// printLine lets a value that is too long push the next ones to the right, but only as
// far as they have no blanks to give.
func printLine(w io.Writer, columns []Column, values []string, width int, cut bool) {
	var line strings.Builder
	start := 0 // of the column
	for i, c := range columns {
		value, at := values[i], start
		last := i == len(columns)-1
		if cut && c.Left && len(value) > c.Width && !last {
			value = value[:c.Width]
		}
		if !c.Left {
			at = start + c.Width - len(value)
		}
		if i > 0 {
			at = max(at, line.Len()+1)
		}
		line.WriteString(strings.Repeat(" ", max(0, at-line.Len())))
		line.WriteString(value)
		start += c.Width + 1
		if !last && line.Len() < start-1 {
			line.WriteString(strings.Repeat(" ", start-1-line.Len()))
		}
	}
	text := line.String()
	if width > 0 && len(text) > width {
		text = text[:width]
	}
	fmt.Fprintln(w, text)
}
