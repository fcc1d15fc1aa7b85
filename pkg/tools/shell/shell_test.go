package shell

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestAScriptIsMadeParsableWhereverItsReadsEnd(t *testing.T) {
	const script = "\uFEFFecho é $(($v = 4))\r\necho ${port[web.service]}"
	want := parsable(strings.TrimPrefix(script, "\uFEFF"), false)
	got, err := io.ReadAll(&scriptReader{from: iotest.OneByteReader(strings.NewReader(script))})
	if err != nil || string(got) != want {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}

func FuzzParsable(f *testing.F) {
	f.Add("for (($v = 0; ${a:-'} $op \"1\"; )); do let $v++; a[$v--]=$(($(($w = 2)) `x`)); done\n\xff\r")
	f.Fuzz(func(t *testing.T, text string) {
		if got := rawBytes(parsable(text, true)); got != text {
			t.Errorf("%q comes out as %q", text, got)
		}
	})
}

func TestMatches(t *testing.T) {
	for _, test := range []struct {
		pattern, text string
		want          bool
	}{
		{"a*", "abc", true}, {"a*", "ba", false}, {"?", "é", true}, {"[!a-c]", "d", true}, {`\*`, "*", true}, {`\*`, "x", false},
		{"*", "two\nlines", true}, {"*", ".hidden/x", true}, {"", "", true}, {"", "x", false}, {"[", "[", true},
		{"+(a|b)", "abba", true}, {"@(x|y)z", "yz", true}, {"?(no)thing", "thing", true},
		{"!(*.c)", "a.txt", true}, {"!(*.c)", "a.c", false}, {"a!(b)c", "abc", false}, {"a!(b)c", "abbc", true},
	} {
		if got := matches(test.pattern, test.text); got != test.want {
			t.Errorf("%q matches %q: %v", test.pattern, test.text, got)
		}
	}
}

func TestFormat(t *testing.T) {
	for _, test := range []struct {
		args []string
		want string
		ok   bool
	}{
		{[]string{"%s-%d\n", "a", "1", "b", "0x10"}, "a-1\nb-16\n", true},
		{[]string{"%05.1f|%-4s|%c|%%", "2.25", "é", "xyz"}, "002.2|é   |x|%", true},
		{[]string{"%b!", `a\tb\0101\cgone`, "never"}, "a\tbA", true},
		{[]string{`\101\x42\n`}, "AB\n", true},
		{[]string{"%d", "'A"}, "65", true},
		{[]string{"%d", "x"}, "0", false},
		{[]string{"%y"}, "", false},
	} {
		if got, err := formatIn(nil, test.args); got != test.want || (err == nil) != test.ok {
			t.Errorf("printf %q prints %q, %v; want %q", test.args, got, err, test.want)
		}
	}
}

func TestWordBefore(t *testing.T) {
	for text, want := range map[string]struct {
		word    string
		command bool
	}{
		"":            {"", true},
		"ls":          {"ls", true},
		"ls -l fi":    {"fi", false},
		"ls; gr":      {"gr", true},
		"ls|gr":       {"gr", true},
		"if tr":       {"tr", true},
		"cat 'a b":    {"'a b", false},
		`cat a\ b`:    {`a\ b`, false},
		"echo x >/tm": {"/tm", false},
		"x=$(da":      {"da", true},
	} {
		if from, command := wordBefore(text); text[from:] != want.word || command != want.command {
			t.Errorf("before the end of %q: %q, %v", text, text[from:], command)
		}
	}
}
