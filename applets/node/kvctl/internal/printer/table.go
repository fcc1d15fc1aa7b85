package printer

import (
	"io"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// A Column is one thing that a file holds.
type Column struct {
	Title string // for the format table
	Text  string
	Name  string // for the format fields
	Value any
}

// Row writes what does not come from a server: in the format json, whole.
func (p *Printer) Row(whole any, columns []Column) error {
	rows := make([][]string, 2)
	for _, c := range columns {
		rows[0], rows[1] = append(rows[0], c.Title), append(rows[1], c.Text)
	}
	switch p.format {
	case "simple", "table":
		p.rows(rows)
	case "json":
		return p.json(whole)
	case "fields":
		for _, c := range columns {
			p.field(c.Name, c.Value)
		}
	default:
		return p.unsupported()
	}
	return nil
}

// table draws rows in boxes, the first of them as titles.
func (p *Printer) table(rows [][]string) {
	for i, title := range rows[0] {
		rows[0][i] = strings.ToUpper(strings.ReplaceAll(title, "_", " "))
	}
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], terminal.Columns(cell))
		}
	}
	p.border("┌", "┬", "┐", widths)
	for i, row := range rows {
		for column, cell := range row {
			space := widths[column] - terminal.Columns(cell)
			left := space
			if i == 0 {
				left = space / 2
			}
			io.WriteString(p.Out, "│ "+strings.Repeat(" ", left)+cell+strings.Repeat(" ", space-left)+" ")
		}
		io.WriteString(p.Out, "│\n")
		if i == 0 && len(rows) > 1 {
			p.border("├", "┼", "┤", widths)
		}
	}
	p.border("└", "┴", "┘", widths)
}

func (p *Printer) border(left, middle, right string, widths []int) {
	columns := lists.Map(widths, func(width int) string { return strings.Repeat("─", width+2) })
	io.WriteString(p.Out, left+strings.Join(columns, middle)+right+"\n")
}
