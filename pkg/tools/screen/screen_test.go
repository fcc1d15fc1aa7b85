package screen

import (
	"strings"
	"testing"
)

func TestCut(t *testing.T) {
	for line, want := range map[string]string{
		"short":                    "short",
		"too long":                 "too l",
		"ümläute":                  "ümläu",
		Reverse + "inside" + Plain: Reverse + "insid",
		"":                         "",
	} {
		if got := Cut(line, 5); got != want {
			t.Errorf("Cut(%q) = %q, want %q", line, got, want)
		}
	}
}

func TestDraw(t *testing.T) {
	var out strings.Builder
	if err := Draw(&out, "one\ntwo two\nthree\n", 4, 2); err != nil {
		t.Fatal(err)
	}
	want := Home + "one" + Plain + ClearLine + "\r\ntwo " + Plain + ClearLine + ClearRest
	if out.String() != want {
		t.Errorf("drew %q, want %q", out.String(), want)
	}
}
