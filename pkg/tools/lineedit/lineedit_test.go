package lineedit

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/corebox-os/corebox/pkg/base/terminal"
	"github.com/corebox-os/corebox/pkg/base/terminal/terminaltest"
)

// Keys returns what a person's bytes are as keys.
func keys(text string) []terminal.Key {
	var list []terminal.Key
	for len(text) > 0 {
		first := text[0]
		text = text[1:]
		list = append(list, terminal.Decode(first, func() (byte, bool) {
			if text == "" {
				return 0, false
			}
			b := text[0]
			text = text[1:]
			return b, true
		}))
	}
	return list
}

// TestScreens runs testdata: "edit" starts a line on a new screen, "type" goes on. Each
// input line is a Go string without its quotes.
func TestScreens(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var screen *terminaltest.Screen
		e := &Editor{Complete: complete}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			columns := 40
			d.MaybeScanArgs(t, "columns", &columns)
			switch d.Cmd {
			case "history":
				e.History = strings.Split(d.Input, "\n")
				return ""
			case "edit":
				screen = terminaltest.NewScreen(columns, 6)
				show(screen, e.Start("$ ", columns))
			}
			outcome := Editing
			for line := range strings.SplitSeq(d.Input, "\n") {
				text, err := strconv.Unquote(`"` + strings.ReplaceAll(line, `"`, `\"`) + `"`)
				if err != nil {
					t.Fatal(err)
				}
				for _, key := range keys(text) {
					var out string
					out, outcome = e.Press(key)
					show(screen, out)
				}
			}
			if len(screen.Unknown) > 0 {
				t.Errorf("sent %q", screen.Unknown)
			}
			end := map[Outcome]string{Accepted: "accepted", Interrupted: "interrupted", Ended: "ended"}[outcome]
			if end != "" {
				return fmt.Sprintf("%s%s %q\n", screen, end, e.Line())
			}
			return screen.String()
		})
	})
}

// show prints as a terminal does that is not entirely raw: \n is also \r.
func show(screen *terminaltest.Screen, out string) {
	screen.Write([]byte(strings.ReplaceAll(out, "\n", "\r\n")))
}

func complete(line string, at int) (int, []string) {
	from := strings.LastIndexByte(line[:at], ' ') + 1
	var found []string
	for _, word := range []string{"alpha", "alphabet", "beta", "folder/", "folder/éa", "folder/éb"} {
		if strings.HasPrefix(word, line[from:at]) && (strings.Contains(line[from:at], "/") || !strings.Contains(word, "/é")) {
			found = append(found, word)
		}
	}
	return from, found
}

func TestHistory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history")
	history := ReadHistory(path)
	for _, line := range []string{"one", "two", "", " secret", "one"} {
		history = Remember(history, line)
	}
	if want := []string{"two", "one"}; !slices.Equal(history, want) {
		t.Errorf("history is %q, want %q", history, want)
	}
	for i := range Remembered + 5 {
		if err := AppendHistory(path, fmt.Sprint("line ", i%(Remembered+2))); err != nil {
			t.Fatal(err)
		}
	}
	if err := TidyHistory(path); err != nil {
		t.Fatal(err)
	}
	kept := ReadHistory(path)
	if len(kept) != Remembered || kept[len(kept)-1] != "line 2" || kept[len(kept)-4] != fmt.Sprint("line ", Remembered+1) {
		t.Errorf("%d lines, the last are %q", len(kept), kept[len(kept)-4:])
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
}
