package progress

import (
	"bytes"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode"
)

const (
	// maxBuildLog is how much of a build's output is kept for its failure.
	maxBuildLog = 1 << 20
	stepWidth   = 68
)

// ofBuildKit matches a line of BuildKit's plain output, such as "#7 [web 2/3] RUN make" or "#7 DONE 0.4s".
var ofBuildKit = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^#\d+ (.*)`) })

// BuildLog returns a writer that shows the plain output of BuildKit in l, and writes it to out only if the build fails.
// It passes all other lines on at once. Without a terminal, it says once that a build has begun.
func (l *Line) BuildLog(out io.Writer) io.Writer { return &buildLog{line: l, out: out} }

type buildLog struct {
	line *Line
	out  io.Writer

	mu        sync.Mutex
	pending   []byte // the beginning of a line of BuildKit
	withheld  []byte // the last lines of the build
	hasBegun  bool
	hasFailed bool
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
		shown := b.take(string(line))
		if shown == "" {
			continue
		}
		b.line.Clear()
		if _, err := io.WriteString(b.out, shown); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// take returns what to print for a line.
func (b *buildLog) take(line string) string {
	match := ofBuildKit().FindStringSubmatch(line)
	switch {
	case b.hasFailed:
		return line
	case match == nil && line == "\n" && b.hasBegun: // between two steps
		return ""
	case match == nil:
		return line
	case strings.HasPrefix(match[1], "ERROR"):
		b.hasFailed = true
		return string(b.withheld) + line
	}
	b.show(line, match[1])
	isFirst := !b.hasBegun
	b.hasBegun = true
	if isFirst && b.line == nil {
		return "building the images\n"
	}
	return ""
}

// show takes a line of BuildKit, and its text after the number of the step.
func (b *buildLog) show(line, status string) {
	if sent, isProgress := contextSent(status); isProgress {
		b.line.Show("sending the build context", sent, 0)
		return
	}
	b.withheld = append(b.withheld, line...)
	if len(b.withheld) > 2*maxBuildLog {
		_, b.withheld, _ = bytes.Cut(b.withheld[len(b.withheld)-maxBuildLog:], []byte("\n"))
	}
	if strings.HasPrefix(status, "DONE") || status == "CACHED" { // it may be the last step
		b.line.Clear()
		return
	}
	printable := strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, status)
	runes := []rune(printable)
	b.line.draw("building", "building: "+string(runes[:min(len(runes), stepWidth)]))
}

// contextSent reads a status such as "transferring context: 12.5MB 5.0s". The last one ends in "done".
func contextSent(status string) (sent int64, isProgress bool) {
	status, isContext := strings.CutPrefix(status, "transferring context: ")
	if !isContext || !strings.HasSuffix(status, "s") {
		return 0, false
	}
	amount, _, _ := strings.Cut(status, "B ")
	number, err := strconv.ParseFloat(strings.NewReplacer("k", "e3", "M", "e6", "G", "e9").Replace(amount), 64)
	return int64(number), err == nil
}
