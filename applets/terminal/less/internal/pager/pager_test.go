package pager

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// TestScreens runs testdata: "open" gives a text to a new pager, "type" presses keys, a
// Go string without quotes. What follows is the screen, with [ ] around reverse video and
// the place of the cursor in the status line left out.
func TestScreens(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var texts []*Text
		var p *Pager
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			columns, rows, count := 30, 6, 0
			d.MaybeScanArgs(t, "columns", &columns)
			d.MaybeScanArgs(t, "rows", &rows)
			d.MaybeScanArgs(t, "lines", &count)
			switch d.Cmd {
			case "text":
				text := d.Input
				for i := range count {
					text += fmt.Sprintf("line %d\n", i+1)
				}
				texts = append(texts, NewText(fmt.Sprint("file", len(texts)+1), strings.NewReader(unquote(t, text))))
				return ""
			case "open":
				p = New(texts, Options{Chop: d.HasArg("S"), Numbers: d.HasArg("N"), Colours: d.HasArg("R"), IgnoreCase: d.HasArg("i")})
				p.Resize(columns, rows)
				texts = nil
			case "resize":
				p.Resize(columns, rows)
			case "type":
				action := Stay
				for _, r := range unquote(t, d.Input) {
					action = p.Press(terminal.Key{Name: terminal.Rune, Rune: r})
				}
				if action == Quit {
					return "left\n"
				}
			}
			lines, _, _ := p.View()
			return strings.NewReplacer(reverse, "[", plain, "]", "\x1b", "ESC").Replace(strings.Join(lines, "\n")) + "\n"
		})
	})
}

func unquote(t *testing.T, text string) string {
	var out []string
	for line := range strings.SplitSeq(text, "\n") {
		s, err := strconv.Unquote(`"` + strings.ReplaceAll(line, `"`, `\"`) + `"`)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		out = append(out, s)
	}
	return strings.Join(out, "\n")
}

// A pipe's text is there as far as it has come, and grows.
func TestSpool(t *testing.T) {
	spool := &Spool{}
	text := NewText("pipe", spool)
	long := strings.Repeat("x", chunk+10)
	steps := []struct {
		add   string
		lines int
		last  string
	}{{"one\ntw", 2, "tw"}, {"o\n", 2, "two"}, {long, 3, long}, {"\nend", 4, "end"}}
	for _, step := range steps {
		spool.Fill(strings.NewReader(step.add), func() {})
		if n := text.Count(); n != step.lines {
			t.Errorf("%d lines, want %d", n, step.lines)
		}
		if line, ok := text.Line(step.lines - 1); !ok || line != step.last {
			t.Errorf("the last line is %.20q, want %.20q", line, step.last)
		}
		if line, ok := text.Line(step.lines); ok {
			t.Errorf("there is a line %q after the last", line)
		}
	}
}
