package dump

import (
	"bufio"
	"bytes"
	"fmt"
	"strings"
	"testing"
)

func TestRun(t *testing.T) {
	d := Dump{Width: 4, Squeeze: true, Line: func(at int64, data []byte) string {
		return fmt.Sprintf("%d%s %s", at, Number(2, 16, 5).Printer()(data), Printable(data))
	}}
	var out bytes.Buffer
	w := bufio.NewWriter(&out)
	end, err := d.Run(w, strings.NewReader("abcdabcdabcdabc\n\nx\xff"), 10)
	w.Flush()
	want := "10 6261 6463 abcd\n*\n22 6261 0a63 abc.\n26 780a 00ff .x.\n"
	if out.String() != want || end != 29 || err != nil {
		t.Errorf("%d, %v:\n%s", end, err, &out)
	}
}

func TestField(t *testing.T) {
	data := []byte{0xff, 'a', '\n', 0, 1, 2, 3, 0x80}
	for want, field := range map[string]Field{
		"  -1  97  10   0   1   2   3-128":   Number(1, -10, 4),
		" 377 141 012 000 001 002 003 200":   Number(1, 8, 4),
		" 80030201000a61ff":                  Number(8, 16, 17),
		" 377   a  \\n  \\0 001 002 003 200": Char(),
		" del   a  nl nul soh stx etx nul":   Name(),
	} {
		if got := field.Printer()(data); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
