// Package columns lays out tables: Options as the tools of util-linux do, and Fit for corebox's own commands.
package columns

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Column has a heading and an alignment.
type Column struct {
	Name  string
	Right bool
}

// Options choose what is printed.
type Options struct {
	Names           string // separated by commas; empty for all
	NoHeadings, Raw bool
}

// Print writes rows that have a cell for each of the columns. Without rows it writes nothing.
func (o Options) Print(w io.Writer, columns []Column, rows [][]string) error {
	headings := lists.Map(columns, func(c Column) string { return c.Name })
	if !o.NoHeadings && len(rows) > 0 {
		rows = append([][]string{headings}, rows...)
	}
	all, lines := strings.Join(headings, ","), make([]string, len(rows))
	for name := range strings.SplitSeq(cmp.Or(strings.ToUpper(o.Names), all), ",") {
		at, width := slices.Index(headings, name), 0
		if at < 0 {
			return fmt.Errorf("cannot print the column %q: choose from %s", name, all)
		}
		for _, row := range rows {
			width = max(width, utf8.RuneCountInString(row[at]))
		}
		if !columns[at].Right {
			width = -width
		}
		for i, row := range rows {
			if cell := strings.ReplaceAll(row[at], "\n", `\x0a`); o.Raw {
				lines[i] += strings.ReplaceAll(cell, " ", `\x20`) + " "
			} else {
				lines[i] += fmt.Sprintf("%*s ", width, cell)
			}
		}
	}
	for _, line := range lines {
		if _, err := fmt.Fprintln(w, strings.TrimRight(line, " ")); err != nil {
			return err
		}
	}
	return nil
}
