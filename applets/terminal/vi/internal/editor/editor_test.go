package editor

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/corebox-os/corebox/pkg/base/terminal"
)

// disk is what the editor of a test reads and writes.
type disk map[string]string

func (d disk) files() Files {
	return Files{
		Read: func(name string) (string, bool, error) {
			text, ok := d[name]
			if !ok {
				return "", false, fs.ErrNotExist
			}
			return text, strings.HasPrefix(name, "readonly"), nil
		},
		Write: func(name, text string, overwrite bool) error {
			if _, ok := d[name]; ok && !overwrite {
				return errors.New("it is there already; :w! overwrites it")
			}
			d[name] = text
			return nil
		},
	}
}

// press types a text in which \x1b is Escape and \x1b[A an arrow.
func press(e *Editor, text string) bool {
	for len(text) > 0 {
		first := text[0]
		text = text[1:]
		alone := first == 0x1b && !strings.HasPrefix(text, "[")
		k := terminal.Decode(first, func() (byte, bool) {
			if text == "" || alone {
				return 0, false
			}
			b := text[0]
			text = text[1:]
			return b, true
		})
		if !e.Press(k) {
			return false
		}
	}
	return true
}

// TestScreens runs testdata: "edit" opens a text, "type" presses keys, which are Go
// strings without their quotes, "cat" shows a file.
func TestScreens(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		files := disk{}
		var e *Editor
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			columns, rows := 40, 8
			d.MaybeScanArgs(t, "columns", &columns)
			d.MaybeScanArgs(t, "rows", &rows)
			input, err := strconv.Unquote(`"` + strings.ReplaceAll(strings.ReplaceAll(d.Input, `"`, `\"`), "\n", `\n`) + `"`)
			if err != nil {
				t.Fatal(err)
			}
			switch d.Cmd {
			case "file":
				files[d.CmdArgs[0].Key] = input + "\n"
				return ""
			case "cat":
				return fmt.Sprintf("%q\n", files[d.CmdArgs[0].Key])
			case "edit":
				if e != nil {
					e.Close()
				}
				names := []string{"text"}
				if len(d.CmdArgs) > 0 && d.CmdArgs[0].Vals == nil {
					names = nil
					for _, arg := range d.CmdArgs {
						names = append(names, arg.Key)
					}
				} else {
					files["text"] = input + "\n"
				}
				e = New(files.files(), names, false)
				e.Resize(columns, rows)
			case "resize":
				e.Resize(columns, rows)
			case "type":
				if !press(e, strings.ReplaceAll(input, "\n", "")) {
					return "left\n"
				}
			}
			return screen(e)
		})
		if e != nil {
			e.Close()
		}
	})
}

// screen shows the rows with the cursor as █ before its character, and < > for reverse.
func screen(e *Editor) string {
	lines, row, column := e.View()
	for i, line := range lines {
		var out strings.Builder
		at, inSequence := 0, false
		for _, r := range line {
			if r == 0x1b {
				inSequence = true
			}
			if inSequence {
				inSequence = r != 'm'
				if r == '7' {
					out.WriteString("<")
				} else if r == 'm' && !strings.HasSuffix(out.String(), "<") {
					out.WriteString(">")
				}
				continue
			}
			if i == row && at == column {
				out.WriteString("█")
			}
			at += terminal.Width(r)
			out.WriteRune(r)
		}
		if i == row && column >= at {
			out.WriteString(strings.Repeat(" ", column-at) + "█")
		}
		lines[i] = strings.TrimRight(out.String(), " ")
	}
	return strings.Join(lines, "\n") + "\n"
}

// Whatever is typed, the editor goes on, the screen has its size, and undoing everything
// leads back to the text as it was.
func TestAnyKeys(t *testing.T) {
	const keys = `iaoOAIdcyxXDCsSpPuJr~.wbeWBEhjkl0$^fFtT;,%{}/?nN*#GgHMLzvV><"mq'123 ` + "\x1b\x1b\x1b\x1b\r\x7f\t\x12\x04\x15\x06\x02:s/a/b/g\réx漢(["
	const text = "one two\n\tthree (four)\n\nfive \"six\" 漢字 seven\n  { eight }\n"
	all := []rune(keys)
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		files := disk{"text": text}
		e := New(files.files(), []string{"text"}, false)
		e.Resize(12, 5)
		var typed []rune
		for range 200 {
			key := all[r.IntN(len(all))]
			typed = append(typed, key)
			if !e.Press(terminal.Key{Name: terminal.Rune, Rune: key}) {
				break
			}
			lines, row, column := e.View()
			if len(lines) != 5 || row < 0 || row > 4 || column < 0 || column > 11 {
				t.Fatalf("after %q: %d rows, cursor at %d,%d", string(typed), len(lines), row, column)
			}
		}
		if !e.finished {
			press(e, "\x1b\x1b")
			for e.undo() {
			}
			if got := e.all(); got != text {
				t.Fatalf("after %q and undoing it: %q", string(typed), got)
			}
		}
		e.Close()
	}
}
