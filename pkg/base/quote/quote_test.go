package quote

import (
	_ "embed"
	"encoding/hex"
	"strings"
	"testing"
)

//go:embed testdata/gnu
var gnu string

func TestSameAsGNU(t *testing.T) {
	for _, line := range strings.Split(strings.TrimSpace(gnu), "\n")[1:] {
		code, rest, _ := strings.Cut(line, "|")
		name, err := hex.DecodeString(code)
		if err != nil {
			t.Fatal(err)
		}
		got := Needed(string(name)) + "|" + Always(string(name))
		if got != rest {
			t.Errorf("%q: got %s, want %s", name, got, rest)
		}
	}
}
