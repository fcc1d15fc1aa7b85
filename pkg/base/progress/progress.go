// Package progress shows how far a long transfer is, in one line of a terminal that is drawn again and again.
// It prints nothing to a file or a pipe. The commands that send images, files and releases use it.
package progress

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/corebox-os/corebox/pkg/base/size"
)

const (
	// interval is the least time between two drawings.
	interval = 100 * time.Millisecond
	barWidth = 20
	erase    = "\r\x1b[K"
)

// A Line may be used by several goroutines. A nil Line shows nothing.
type Line struct {
	out io.Writer
	now func() time.Time

	mu    sync.Mutex
	what  string // is empty while the line is not on the screen
	drawn time.Time
}

// New returns nil unless out is a terminal.
func New(out io.Writer) *Line {
	file, isFile := out.(*os.File)
	if !isFile || !term.IsTerminal(int(file.Fd())) {
		return nil
	}
	return &Line{out: out, now: time.Now}
}

// Show draws the line. total is an estimate, or 0 if there is none.
func (l *Line) Show(what string, done, total int64) { l.draw(what, describe(what, done, total)) }

// draw leaves out a text that comes too soon after another about the same thing.
func (l *Line) draw(what, text string) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	if what == l.what && now.Sub(l.drawn) < interval {
		return
	}
	l.what, l.drawn = what, now
	_, _ = io.WriteString(l.out, erase+text) // a lost terminal is no reason to stop
}

func describe(what string, done, total int64) string {
	if total == 0 || done > total {
		return fmt.Sprintf("%s: %s", what, size.Human(uint64(done)))
	}
	bar := strings.Repeat("=", int(barWidth*done/total))
	return fmt.Sprintf("%s [%-*s] %s of %s", what, barWidth, bar, size.Human(uint64(done)), size.Human(uint64(total)))
}

// Clear erases the line. Call it BEFORE anything else is printed, and when the transfer has ended.
func (l *Line) Clear() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.what != "" {
		_, _ = io.WriteString(l.out, erase) // a lost terminal is no reason to stop
	}
	l.what = ""
}
