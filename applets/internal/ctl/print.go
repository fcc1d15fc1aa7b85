package ctl

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"unicode"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/series"
)

// PrintRows prints value as JSON, or else rows as a table.
func PrintRows[T any](out io.Writer, ctx *ucli.Context, value T, rows [][]string) error {
	if ctx.String("output") == "json" {
		return json.NewEncoder(out).Encode(value)
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			row[i] = OneLine(cell)
			if cell == "" {
				row[i] = "-"
			}
		}
		_, _ = fmt.Fprintln(table, strings.Join(row, "\t")) // Flush reports the error
	}
	return table.Flush()
}

// OneLine keeps what a node reports from steering the terminal.
func OneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}

// SomeNames keeps a message about many nodes to one line.
func SomeNames(names []string) string {
	return series.Brief(names, 10, ", ")
}
