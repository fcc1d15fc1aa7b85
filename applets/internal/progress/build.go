package progress

import (
	"bytes"
	"io"
	"strconv"
	"strings"
	"sync"
)

// BuildLog returns a writer that passes the plain output of BuildKit on to out. Of the lines that it prints
// while a large build context is sent, only the last is passed on. The others are shown in l.
func (l *Line) BuildLog(out io.Writer) io.Writer { return &buildLog{line: l, out: out} }

type buildLog struct {
	line *Line
	out  io.Writer

	mu      sync.Mutex
	pending []byte // the beginning of a line of BuildKit
}

func (b *buildLog) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	text := append(b.pending, p...)
	b.pending = nil
	for line := range bytes.Lines(text) {
		if line[0] == '#' && line[len(line)-1] != '\n' {
			b.pending = line
			break
		}
		if sent, isProgress := contextSent(string(line)); isProgress {
			b.line.Show("sending the build context", sent, 0)
			continue
		}
		b.line.Clear()
		if _, err := b.out.Write(line); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// contextSent reads a line such as "#5 transferring context: 12.5MB 5.0s". The last one ends in "done".
func contextSent(line string) (sent int64, isProgress bool) {
	_, status, _ := strings.Cut(strings.TrimSpace(line), " ")
	status, isContext := strings.CutPrefix(status, "transferring context: ")
	if line[0] != '#' || !isContext || !strings.HasSuffix(status, "s") {
		return 0, false
	}
	amount, _, _ := strings.Cut(status, "B ")
	number, err := strconv.ParseFloat(strings.NewReplacer("k", "e3", "M", "e6", "G", "e9").Replace(amount), 64)
	return int64(number), err == nil
}
