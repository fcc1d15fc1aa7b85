package df

import (
	"cmp"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/size"
)

type table struct {
	format                   size.Format
	size, available, percent string // headings that depend on the options
	columns                  []string
}

// A column is one of those that --output knows.
type column struct {
	heading string
	width   int // at least
	left    bool
	value   func(table, system) string
}

func columns() map[string]column {
	count := func(n func(system) uint64) func(table, system) string {
		return func(_ table, s system) string { return strconv.FormatUint(n(s), 10) }
	}
	space := func(n func(system) uint64) func(table, system) string {
		return func(t table, s system) string { return t.format(n(s) * uint64(s.Frsize)) }
	}
	return map[string]column{
		"source": {"Filesystem", 14, true, func(_ table, s system) string { return s.Source }},
		"fstype": {"Type", 4, true, func(_ table, s system) string { return s.Mount.Type }},
		"itotal": {"Inodes", 5, false, count(func(s system) uint64 { return s.Files })},
		"iused":  {"IUsed", 5, false, count(func(s system) uint64 { return s.Files - s.Ffree })},
		"iavail": {"IFree", 5, false, count(func(s system) uint64 { return s.Ffree })},
		"ipcent": {"IUse%", 4, false, func(_ table, s system) string { return percent(s.Files-s.Ffree, s.Ffree) }},
		"size":   {"", 5, false, space(func(s system) uint64 { return s.Blocks })},
		"used":   {"Used", 5, false, space(func(s system) uint64 { return s.Blocks - s.Bfree })},
		"avail":  {"", 5, false, space(func(s system) uint64 { return s.Bavail })},
		"pcent":  {"", 4, false, func(_ table, s system) string { return percent(s.Blocks-s.Bfree, s.Bavail) }},
		"file": {"File", 4, true, func(_ table, s system) string {
			return cmp.Or(s.file, "-")
		}},
		"target": {"Mounted on", 0, true, func(_ table, s system) string { return s.Path }},
	}
}

func columnNames() []string {
	return slices.Sorted(maps.Keys(columns()))
}

func percent(used, free uint64) string {
	if used+free == 0 {
		return "-"
	}
	return strconv.FormatUint(size.Blocks(used*100, used+free), 10) + "%"
}

// blocksOf is the heading for blocks of the size that -B is given.
func blocksOf(text string) string {
	switch {
	case text == "human-readable", text == "si":
		return "Size"
	case text == "":
	case text[0] < '0' || text[0] > '9':
		text = "1" + text
	case text[len(text)-1] <= '9':
		text += "B"
	}
	return text + "-blocks"
}

func (t table) print(w io.StringWriter, systems []system) {
	all := columns()
	headings := map[string]string{"size": t.size, "avail": t.available, "pcent": t.percent}
	var lines [][]string
	widths := make([]int, len(t.columns))
	for row := -1; row < len(systems); row++ {
		line := make([]string, len(t.columns))
		for i, name := range t.columns {
			if row >= 0 {
				line[i] = all[name].value(t, systems[row])
			} else {
				line[i] = cmp.Or(headings[name], all[name].heading)
			}
			widths[i] = max(widths[i], len(line[i]), all[name].width)
		}
		lines = append(lines, line)
	}
	for _, line := range lines {
		for i, text := range line {
			pad := strings.Repeat(" ", widths[i]-len(text))
			switch left := all[t.columns[i]].left; {
			case !left:
				text = pad + text
			case i < len(line)-1:
				text += pad
			}
			if i > 0 {
				text = " " + text
			}
			w.WriteString(text)
		}
		w.WriteString("\n")
	}
}
