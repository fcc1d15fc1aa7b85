package grep

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// plainly does the same as Run with Numbers and Context, line by line.
func plainly(s *Search, text string) string {
	var out strings.Builder
	lines := strings.SplitAfter(text, "\n")
	lines = lines[:len(lines)-1]
	left, follow, done := s.Max, 0, 0
	for i, line := range lines {
		selected := s.Pattern.Match([]byte(strings.TrimSuffix(line, "\n"))) != s.Invert
		switch {
		case selected && left != 0:
			left--
			from := max(done, i-s.Before)
			if out.Len() > 0 && from > done {
				out.WriteString("--\n")
			}
			for ; from < i; from++ {
				fmt.Fprintf(&out, "%d-%s", from+1, lines[from])
			}
			fmt.Fprintf(&out, "%d:%s", i+1, line)
			follow, done = s.After, i+1
		case selected:
			return out.String()
		case follow > 0:
			fmt.Fprintf(&out, "%d-%s", i+1, line)
			follow, done = follow-1, i+1
		}
	}
	return out.String()
}

func TestRun(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 1000 {
		var text strings.Builder
		for range random.IntN(30) {
			text.WriteString([]string{"a\n", "b\n", "ab\n", "\n", "Ba\n", "xyz\n"}[random.IntN(6)])
		}
		flags := []posixre.Flags{0, posixre.FoldCase, posixre.Word}[random.IntN(3)]
		pattern, err := posixre.Compile([]string{"b", "ab", "^$", "a*b"}[random.IntN(4)], flags)
		if err != nil {
			t.Fatal(err)
		}
		s := Search{Pattern: pattern, Invert: random.IntN(4) == 0, Max: random.IntN(6) - 1, Before: random.IntN(4),
			After: random.IntN(4), Context: true, Numbers: true, End: '\n'}
		want := plainly(&s, text.String())
		for _, reader := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.HalfReader, iotest.DataErrReader} {
			var out bytes.Buffer
			w := bufio.NewWriter(&out)
			if _, err := s.Run(w, "", reader(strings.NewReader(text.String()))); err != nil {
				t.Fatal(err)
			}
			if w.Flush(); out.String() != want {
				t.Fatalf("%+v in %q:\n%s\nwant:\n%s", s, text.String(), &out, want)
			}
		}
	}
}
