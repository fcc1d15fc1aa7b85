package column

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

type table struct {
	separators, gap      string
	names, right, hidden []string
	noHeading            bool
	limit                int // of columns; 0 is none
}

func (t table) split(line string) (cells []string) {
	const space = " \t"
	for {
		if t.separators == "" {
			line = strings.TrimLeft(line, space)
			if line == "" {
				return cells
			}
		}
		end := strings.IndexAny(line, cmp.Or(t.separators, space))
		if end < 0 || len(cells)+1 == t.limit {
			return append(cells, line)
		}
		_, size := utf8.DecodeRuneInString(line[end:])
		cells, line = append(cells, line[:end]), line[end+size:]
	}
}

// choose takes names, numbers from 1, ranges such as 2-4, 0 for all columns and -1 for the last.
func (t table) choose(list []string, columns int) (map[int]bool, error) {
	chosen := map[int]bool{}
	for _, name := range list {
		from, to, _ := strings.Cut(name, "-")
		first, firstErr := strconv.Atoi(from)
		last, lastErr := strconv.Atoi(cmp.Or(to, from))
		switch i := slices.Index(t.names, name); {
		case i >= 0:
			first, last = i+1, i+1
		case name == "0":
			last = columns
		case name == "-1":
			first, last = columns, columns
		case firstErr != nil || lastErr != nil:
			return nil, fmt.Errorf("cannot find the column %q", name)
		}
		for n := first; n <= min(last, columns); n++ {
			chosen[n-1] = true
		}
	}
	return chosen, nil
}

func (t table) print(out io.Writer, lines []string) error {
	var rows [][]string
	if len(t.names) > 0 && !t.noHeading {
		rows = append(rows, t.names)
	}
	for _, line := range lines {
		rows = append(rows, t.split(line))
	}
	widths := map[int]int{}
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], widthOf(cell))
		}
	}
	right, err := t.choose(t.right, len(widths))
	if err != nil {
		return err
	}
	hidden, err := t.choose(t.hidden, len(widths))
	if err != nil {
		return err
	}
	for _, row := range rows {
		var line strings.Builder
		pending := "" // printed only if another column follows
		for i, cell := range append(row, make([]string, len(widths)-len(row))...) {
			padding := strings.Repeat(" ", widths[i]-widthOf(cell))
			switch {
			case hidden[i]:
			case right[i]:
				line.WriteString(pending + padding + cell)
				pending = t.gap
			default:
				line.WriteString(pending + cell)
				pending = padding + t.gap
			}
		}
		if _, err := fmt.Fprintln(out, line.String()); err != nil {
			return err
		}
	}
	return nil
}
