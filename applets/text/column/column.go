// Package column is the applet column.
package column

import (
	"bytes"
	"cmp"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/term"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// Main arranges lines as a table, or side by side.
func Main(c *cli.Call) error {
	var isTable, byRows, keepsEmpty bool
	t, width := table{gap: "  "}, 0
	o := c.Options("[FILE...]", "mount | column -t\ncolumn -t -s : /etc/passwd")
	o.Flag(&isTable, 't', "table", "split the lines into fields, and align those")
	o.Value(&t.separators, 's', "separator", "CHARACTERS", "each of these ends a field, instead of white space")
	o.Value(&t.gap, 'o', "output-separator", "TEXT", "print TEXT between the columns of a table")
	o.Value(&t.names, 'N', "table-columns", "NAMES", "name the columns, and print a heading")
	o.Flag(&t.noHeading, 'd', "table-noheadings", "print no heading")
	o.Value(&t.right, 'R', "table-right", "COLUMNS", "align these columns to the right, by name or number")
	o.Value(&t.hidden, 'H', "table-hide", "COLUMNS", "omit these columns")
	o.Value(&t.limit, 'l', "table-columns-limit", "N", "the Nth column takes the rest of the line")
	o.Flag(&keepsEmpty, 'L', "keep-empty-lines", "keep empty lines")
	o.Value(&width, 'c', "output-width", "N", "fit a list into N columns instead of the terminal's width")
	o.Flag(&byRows, 'x', "fillrows", "fill a list's rows before its columns")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if !isTable && len(t.names)+len(t.right)+len(t.hidden)+t.limit > 0 {
		return cli.Usagef("cannot use -N, -R, -H or -l without -t")
	}
	if isTable && byRows {
		return cli.Usagef("cannot combine -t with -x")
	}
	var lines []string
	err = c.EachLine(files, '\n', func(line []byte) error {
		if keepsEmpty || len(bytes.TrimSpace(line)) > 0 {
			lines = append(lines, strings.TrimSuffix(string(line), "\n"))
		}
		return nil
	})
	if err != nil || len(lines) == 0 {
		return err
	}
	if isTable {
		return t.print(c.Out, lines)
	}
	ofTerminal, _, _ := term.GetSize(1) // 0 without one
	ofShell, _ := strconv.Atoi(os.Getenv("COLUMNS"))
	_, err = io.WriteString(c.Out, list(lines, cmp.Or(width, ofTerminal, ofShell, 80), byRows))
	return err
}

// list aligns with tabs.
func list(items []string, width int, byRows bool) string {
	const tab = 8
	stops := 0 // in one column
	for _, item := range items {
		stops = max(stops, widthOf(item)/tab+1)
	}
	columns := max(width/(stops*tab), 1)
	rows := (len(items) + columns - 1) / columns
	down, across := 1, rows
	if byRows {
		down, across = columns, 1
	}
	var out strings.Builder
	for row := range rows {
		padding := ""
		for column := 0; column < columns && row*down+column*across < len(items); column++ {
			item := items[row*down+column*across]
			out.WriteString(padding + item)
			padding = strings.Repeat("\t", stops-widthOf(item)/tab)
		}
		out.WriteByte('\n')
	}
	return out.String()
}

// widthOf does not count the escape sequences for colours.
func widthOf(text string) (width int) {
	inEscape := false
	for _, r := range text {
		switch {
		case r == '\x1b' || inEscape:
			inEscape = !unicode.IsLetter(r)
		case !unicode.IsControl(r):
			width += terminal.Width(r)
		}
	}
	return width
}
