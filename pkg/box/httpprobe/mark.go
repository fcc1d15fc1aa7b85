package httpprobe

import (
	"cmp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// Mark is in the query and the User-Agent of every request, because an access log has one of the two.
const Mark = "corebox-probe"

const (
	// KeptLines is how many lines with the Mark an excerpt of a log keeps. They may have the cause of an error.
	KeptLines = 3
	// SearchedLines is how far back an excerpt looks for a service's own lines. One request a minute fills that in ten weeks.
	SearchedLines = 100_000
)

// Target returns the path and the query that are requested of a route's container.
func Target(route project.Route) string { return marked(route.Path) }

func marked(path string) string {
	path = cmp.Or(path, "/")
	if strings.Contains(path, "?") {
		return path + "&" + Mark
	}
	return path + "?" + Mark
}

// An Excerpt collects the newest lines of a log, without all but a few of the lines that have the Mark.
type Excerpt[T any] struct {
	Limit int
	Text  func(T) string

	lines   []T
	dropped int
}

// Add takes the next line.
func (e *Excerpt[T]) Add(line T) {
	e.lines = append(e.lines, line)
	if len(e.lines) > 2*e.Limit+100 {
		e.Lines()
	}
}

// Lines returns at most Limit, the oldest first.
func (e *Excerpt[T]) Lines() []T {
	var kept []T
	marked := 0
	for _, line := range slices.Backward(e.lines) {
		if strings.Contains(e.Text(line), Mark) {
			marked++
			if marked > min(KeptLines, e.Limit/2) {
				e.dropped++
				continue
			}
		}
		kept = append(kept, line)
	}
	slices.Reverse(kept)
	e.lines = kept[max(0, len(kept)-e.Limit-KeptLines):] // later lines with the Mark may yet replace some
	return kept[max(0, len(kept)-e.Limit):]
}

// IsShort reports whether it has fewer lines than its limit because of the lines that it has left out.
func (e *Excerpt[T]) IsShort() bool { return len(e.Lines()) < e.Limit && e.dropped > 0 }
