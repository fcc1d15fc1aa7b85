package sed

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// run edits text and returns what is printed.
func run(script, text string) (string, int, error) {
	var out bytes.Buffer
	w := bufio.NewWriter(&out)
	s, err := Parse(script, Options{End: '\n', Width: 70})
	if err != nil {
		return "", 0, err
	}
	m, err := New(s, Host{
		Stdout: w,
		Open: func(name string) (io.ReadCloser, error) {
			return io.NopCloser(strings.NewReader("<" + name + ">\n")), nil
		},
		Create: func(name string) (io.WriteCloser, error) { return nil, errors.New("cannot create " + name) },
	})
	if err != nil {
		return "", 0, err
	}
	done := false
	code, _, err := m.Run(func() (Input, bool) {
		defer func() { done = true }()
		return Input{Name: "in", Reader: strings.NewReader(text)}, !done
	}, w)
	w.Flush()
	return out.String(), code, err
}

func TestRun(t *testing.T) {
	for script, want := range map[string]string{
		"2q;s/^/> /":      "> a\nb\n",
		"$r note":         "a\nb\nc\n<note>\n",
		"1R note":         "a\n<note>\nb\nc\n",
		"$!{N;D}":         "c\n",
		"/b/,/x/s/./&&/":  "a\nbb\ncc\n",
		"1F;1!d":          "in\na\n",
		":a;$!{N;ba};l;d": "a\\nb\\nc$\n",
	} {
		if got, _, err := run(script, "a\nb\nc\n"); err != nil || got != want {
			t.Errorf("%s: %q, %v; want %q", script, got, err, want)
		}
	}
}

// An edit in place would otherwise replace a file with the part that could be read.
func TestAFailedReadIsNotTheEndOfTheInput(t *testing.T) {
	broken := errors.New("input/output error")
	for _, script := range []string{"p", "N", "n", "$q"} {
		s, err := Parse(script, Options{End: '\n'})
		if err != nil {
			t.Fatal(err)
		}
		w := bufio.NewWriter(io.Discard)
		m, err := New(s, Host{Stdout: w})
		if err != nil {
			t.Fatal(err)
		}
		input := Input{Reader: io.MultiReader(strings.NewReader("a\n"), iotest.ErrReader(broken))}
		if _, _, err := m.Run(func() (Input, bool) { return input, true }, w); !errors.Is(err, broken) {
			t.Errorf("%s: %v", script, err)
		}
	}
}

func TestErrors(t *testing.T) {
	for script, want := range map[string]string{
		"s/a/b/w x":  "cannot create x",
		"p\n\nk":     "cannot parse the script, line 3: unknown command k",
		"{p":         "cannot parse the script, line 1: { is not closed",
		"1,p":        "cannot parse the script, line 1: missing address after the comma",
		"s/a/b/0":    "cannot parse the script, line 1: s counts matches from 1",
		"y/ab/c/":    "cannot parse the script, line 1: the two strings of y differ in length",
		"/x/s//\\1/": "cannot replace: the last pattern has fewer groups than the replacement refers to",
	} {
		if _, _, err := run(script, "x\ny\n"); err == nil || err.Error() != want {
			t.Errorf("%s: %v, want %s", script, err, want)
		}
	}
}

// FuzzParse looks for scripts that panic. Loops are left out, as they may be endless.
func FuzzParse(f *testing.F) {
	for _, script := range []string{"1,/b/!s/\\(a\\)*/[\\1&]\\n/2gp", "/a/,+1{N;P;D\n}", "y/a\\/b/x\\ny/;l 3", "$!{x;G;h}", "a\\\nfoo\\\nbar\nd", "0~3c x\n\\,[,],Id"} {
		f.Add(script, "a\nbc\n\nd")
	}
	f.Fuzz(func(t *testing.T, script, text string) {
		if len(script) < 50 && len(text) < 50 && !strings.ContainsAny(script, ":D") {
			run(script, text)
		}
	})
}
