package scp

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// What a hostile client sends stays below the target.
func TestReceiveRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"C0644 1 ../out\nx\x00":       "invalid file name",
		"C0644 1 ..\nx\x00":           "invalid file name",
		"C0644 1 \nx\x00":             "invalid file name",
		"C0644 -1 file\n":             "protocol error",
		"C644444 1 file\n":            "protocol error",
		"X\n":                         "protocol error",
		"\n":                          "protocol error",
		"D0755 0 folder\nE\n":         "without -r",
		"C0644 5 file\nab":            "EOF",
		"\x02the client is unhappy\n": "the client is unhappy",
	} {
		dir := t.TempDir()
		target := filepath.Join(dir, "target")
		if err := os.Mkdir(target, 0o755); err != nil {
			t.Fatal(err)
		}
		err := Receive(strings.NewReader(text), new(bytes.Buffer), target, Options{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %s", text, err, want)
		}
		if all, _ := os.ReadDir(dir); len(all) != 1 {
			t.Errorf("%q left %v", text, all)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("C0644 12 name of a file")
	f.Add("D0755 0 folder")
	f.Fuzz(func(t *testing.T, text string) {
		l, err := parse(text)
		if err == nil && (l.name != filepath.Base(l.name) || l.size < 0 || l.mode > 0o777) {
			t.Errorf("%q is taken as %+v", text, l)
		}
	})
}
