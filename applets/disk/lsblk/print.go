package lsblk

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// branches draws the place of a row in the tree, with lines where the locale has them.
func (r row) branches() string {
	end, fork, pass := "`-", "|-", "| "
	locale := strings.ToLower(cmp.Or(os.Getenv("LC_ALL"), os.Getenv("LC_CTYPE"), os.Getenv("LANG")))
	if strings.Contains(locale, "utf-8") || strings.Contains(locale, "utf8") {
		end, fork, pass = "└─", "├─", "│ "
	}
	text := ""
	for i, last := range r.last {
		switch {
		case i == len(r.last)-1 && last:
			text += end
		case i == len(r.last)-1:
			text += fork
		case last:
			text += "  "
		default:
			text += pass
		}
	}
	return text
}

func printTable(w io.Writer, v *viewer, columns []column, rows []row, tree, header bool) {
	lines := [][]string{}
	if header {
		names := lists.Map(columns, func(c column) string { return c.name })
		lines = append(lines, names)
	}
	for _, r := range flatten(rows) {
		cells := make([][]string, len(columns))
		height := 1
		for i, c := range columns {
			cells[i] = strings.Split(c.value(v, r.Device), "\n")
			if c.name == "NAME" && tree {
				cells[i][0] = r.branches() + cells[i][0]
			}
			height = max(height, len(cells[i]))
		}
		for y := range height {
			line := make([]string, len(columns))
			for i := range columns {
				if y < len(cells[i]) {
					line[i] = cells[i][y]
				}
			}
			lines = append(lines, line)
		}
	}
	widths := make([]int, len(columns))
	for _, line := range lines {
		for i, cell := range line {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	for _, line := range lines {
		var text strings.Builder
		for i, cell := range line {
			fill := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell))
			if columns[i].right {
				text.WriteString(fill + cell + " ")
			} else {
				text.WriteString(cell + fill + " ")
			}
		}
		fmt.Fprintln(w, strings.TrimRight(text.String(), " "))
	}
}

func printRaw(w io.Writer, v *viewer, columns []column, rows []row, header bool) {
	line := func(value func(column) string) {
		var cells []string
		for _, c := range columns {
			text := strings.TrimSpace(value(c))
			cells = append(cells, strings.NewReplacer(" ", `\x20`, "\n", `\x0a`).Replace(text))
		}
		fmt.Fprintln(w, strings.Join(cells, " "))
	}
	if header {
		line(func(c column) string { return c.name })
	}
	for _, r := range flatten(rows) {
		line(func(c column) string { return c.value(v, r.Device) })
	}
}

// printJSON has the shape of util-linux's: children stand in their parent. Numbers stay
// text but for sizes in bytes.
func printJSON(w io.Writer, v *viewer, columns []column, rows []row) {
	fmt.Fprint(w, "{\n   \"blockdevices\": ")
	jsonRows(w, v, columns, rows, "   ")
	fmt.Fprint(w, "\n}\n")
}

func jsonRows(w io.Writer, v *viewer, columns []column, rows []row, indent string) {
	fmt.Fprint(w, "[")
	for i, r := range rows {
		if i > 0 {
			fmt.Fprint(w, ",")
		}
		fmt.Fprintf(w, "\n%s   {", indent)
		for j, c := range columns {
			if j > 0 {
				fmt.Fprint(w, ",")
			}
			fmt.Fprintf(w, "\n%s      %s: %s", indent, quote(strings.ToLower(c.name)), c.json(v, r))
		}
		if len(r.children) > 0 {
			fmt.Fprintf(w, ",\n%s      \"children\": ", indent)
			jsonRows(w, v, columns, r.children, indent+"      ")
		}
		fmt.Fprintf(w, "\n%s   }", indent)
	}
	fmt.Fprintf(w, "\n%s]", indent)
}

func (c column) json(v *viewer, r row) string {
	value := strings.TrimSpace(c.value(v, r.Device))
	switch {
	case c.name == "RM" || c.name == "RO":
		return fmt.Sprint(value == "1")
	case c.name == "SIZE" && v.bytes:
		return value
	case c.name == "MOUNTPOINTS" && value == "":
		return "[null]"
	case c.name == "MOUNTPOINTS":
		points := lists.Map(strings.Split(value, "\n"), quote)
		return "[" + strings.Join(points, ", ") + "]"
	case value == "":
		return "null"
	}
	return quote(value)
}

func quote(s string) string {
	var b strings.Builder
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b.WriteString(`\` + string(r))
		case r < ' ':
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return `"` + b.String() + `"`
}
