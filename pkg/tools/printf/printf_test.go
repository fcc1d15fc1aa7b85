package printf

import (
	"bufio"
	"bytes"
	"strings"
	"testing"
)

func print(format string, args ...string) (text string, warnings int, err error) {
	var out bytes.Buffer
	w := bufio.NewWriter(&out)
	p := Printer{Out: w, Warn: func(error) { warnings++ }}
	err = p.Print(format, args)
	w.Flush()
	return out.String(), warnings, err
}

func TestPrint(t *testing.T) {
	for _, test := range []struct {
		format   string
		args     []string
		want     string
		warnings int
	}{
		{`%s-%d\n`, []string{"a", "1", "b"}, "a-1\nb-0\n", 0},
		{`%d %d`, []string{"12x", "z"}, "12 0", 2},
		{`%d`, []string{"99999999999999999999"}, "9223372036854775807", 1},
		{`%b.%s`, []string{`\0101\c`, "never"}, "A", 0},
		{`%c%q`, []string{"éa", "it's"}, `é'it'\''s'`, 0},
		{`%.2f%%\x41\101`, []string{"1"}, "1.00%AA", 0},
	} {
		if got, warnings, err := print(test.format, test.args...); got != test.want || warnings != test.warnings || err != nil {
			t.Errorf("%s %q: %q, %d warnings, %v", test.format, test.args, got, warnings, err)
		}
	}
	for _, format := range []string{"%", "%5", "%y", "%.*"} {
		if _, _, err := print(format, "a"); err == nil {
			t.Errorf("%s is taken", format)
		}
	}
}

func FuzzPrint(f *testing.F) {
	f.Add(`%-+5.3d\x4\u00e9%*s%b`, `'a \0`)
	f.Fuzz(func(t *testing.T, format, arg string) {
		if !strings.ContainsAny(format, "0123456789*") { // a width may be the size of the memory
			print(format, arg, arg)
		}
	})
}
