package updatectl

import (
	"fmt"
	"io"
	"strings"

	"golang.org/x/term"

	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// A meter prints a line for each change of state. A download is a progress bar on a
// terminal, and a line for each quarter elsewhere.
type meter struct {
	out  io.Writer
	bar  bool
	last string
	open bool // the cursor stands behind a bar
}

func newMeter(out io.Writer) *meter { return &meter{out: out, bar: term.IsTerminal(2)} }

func (m *meter) show(s control.Status) {
	line := headline(s)
	if u := s.Update; s.State == control.Downloading && u.Total > 0 {
		if m.bar {
			const width = 24
			m.write(fmt.Sprintf("\r[%-*s] %s\x1b[K", width, strings.Repeat("#", int(width*u.Done/u.Total)), describeDownload(u)))
			m.open = true
			return
		}
		line += fmt.Sprintf(" %d%%", 4*u.Done/u.Total*25)
	}
	if s.Error != "" && !s.Busy() {
		line += ": " + s.Error
	}
	if line != m.last {
		m.endLine()
		m.write(line + "\n")
		m.last = line
	}
}

func (m *meter) endLine() {
	if m.open {
		m.write("\n")
		m.open = false
	}
}

// write drops errors: progress is no reason to stop following an update.
func (m *meter) write(text string) { _, _ = io.WriteString(m.out, text) }

func describeDownload(u *control.Update) string {
	kind := "full payload"
	if u.Delta {
		kind = "delta"
	}
	return fmt.Sprintf("%d%% of %sB (%s)", 100*u.Done/u.Total, size.HumanSI(uint64(u.Total)), kind)
}
