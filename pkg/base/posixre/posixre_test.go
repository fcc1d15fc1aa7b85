package posixre

import (
	"fmt"
	"strings"
	"testing"
)

func TestFindAll(t *testing.T) {
	for _, test := range []struct {
		flags               Flags
		pattern, text, want string
	}{
		{0, `a*`, "baaac", "[0 0] [1 4] [5 5]"},
		{0, `*a*`, "b*aac", "[1 4]"},
		{0, `a\|ab`, "xab", "[1 3]"},
		{0, `a+b?`, "a+b?", "[0 4]"},
		{0, `a\+b\?`, "aab", "[0 3]"},
		{0, `^^a$b$`, "^a$b", "[0 4]"},
		{0, `x^\(^a\)*`, "x^", "[0 2 -1 -1]"},
		{0, `\(.\)\1`, "abba-cc", "[1 3 1 2] [5 7 5 6]"},
		{0, `\(a*\)b\1`, "aabaab", "[0 5 0 2] [5 6 5 5]"},
		{0, `\<a\|b\>`, "ab ba", "[0 1] [1 2]"},
		{0, `a\{2\}`, "aaaa", "[0 2] [2 4]"},
		{0, `a\{,2\}$`, "aaaa", "[2 4]"},
		{0, `[]a\]*`, `x]a\`, "[0 0] [1 4]"},
		{0, `[^]x]`, `x]a`, "[2 3]"},
		{0, `[[:digit:]x-]\{3\}`, "a1-x", "[1 4]"},
		{0, `[[.-.]-0[=a=]]*`, "-/0a", "[0 4]"},
		{Extended, `(a|ab)(c|bcd)(d*)`, "abcd", "[0 4 0 1 1 4 4 4]"},
		{Extended, `*a{,x}|+b`, "a{,x}b", "[0 5] [5 6]"},
		{Extended, `a\(b)`, "a(b)", "[0 4]"},
		{Extended, `(a)(b)?\1\2`, "aaba", "[]"},
		{Extended, `(a|b)\1{2}`, "abbba", "[1 4 1 2]"},
		{Extended, `((a)|b)*\2c`, "baac", "[0 4 1 2 1 2]"},
		{Extended | FoldCase, `(a)\1x`, "aAX", "[0 3 0 1]"},
		{Extended | Word, `a+|b`, "aa ab b", "[0 2] [6 7]"},
		{Extended | Word, `foo`, "foofoo foo", "[7 10]"},
		{Extended | Line, `a|aab`, "aab", "[0 3]"},
		{Word, `caf`, "café caf", "[6 9]"},
		{Word, `.t.`, "été «été»", "[0 5] [8 13]"},
		{0, `\b\(.\)`, "éa ü", "[0 2 0 2] [3 4 3 4] [4 6 4 6]"},
		{0, `\b\(a\)`, "éa a" + strings.Repeat(" ", maxBacktrack), "[4 5 4 5]"},
		{0, `\w\+`, "né\xffü", "[0 3] [4 6]"},
		{0, `[^[:print:]]`, "é\xff", "[2 3]"},
		{ASCII, `\<[[:alpha:]]\+`, "éa", "[2 3]"},
		{Fixed, `a.*[`, "xa.*[", "[1 5]"},
		{Perl, `(\d+?)x|a{2,}?`, "12xaaa", "[0 3 0 2] [3 5 -1 -1]"},
		{Perl | Word, `\w+?`, "ab c", "[0 2] [3 4]"},
		{Multiline, `^b$`, "a\nb\nc", "[2 3]"},
		{Multiline, `[^b]*`, "abc\nd", "[0 1] [2 3] [4 5]"},
		{Multiline, "\\`b\\|c\\'", "a\nb\nc", "[4 5]"},
	} {
		re, err := Compile(test.pattern, test.flags)
		if err != nil {
			t.Error(err)
			continue
		}
		found := re.FindAll([]byte(test.text), -1)
		got := strings.Trim(fmt.Sprint(found), "[]")
		if want := strings.Trim(test.want, "[]"); got != want {
			t.Errorf("%s in %s: %s, want %s", test.pattern, test.text, got, want)
		}
		if re.Match([]byte(test.text)) != (len(found) > 0) {
			t.Errorf("%s in %s: Match and FindAll differ", test.pattern, test.text)
		}
	}
}

func TestCompileAny(t *testing.T) {
	re, err := CompileAny([]string{`\(a\)\1`, `\(b\)\1`}, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(re.FindAll([]byte("ab bb aa"), -1)); got != "[[3 5 -1 -1 3 4] [6 8 6 7 -1 -1]]" {
		t.Error(got)
	}
}

func TestErrors(t *testing.T) {
	for pattern, want := range map[string]string{
		`\(a`:       "a parenthesis is not closed",
		`a\)`:       "unmatched closing parenthesis",
		`[a`:        "a bracket is not closed",
		`[[:x:]]`:   "unknown character class [:x:]",
		`[b-a]`:     "invalid range b-a: the end precedes the start",
		`\(a\1\)`:   `\1 refers to a group that does not exist`,
		`a\{2,1\}`:  "an interval's maximum is less than its minimum",
		`a\{x\}`:    `\{ does not start an interval such as \{2,5\}`,
		`a\`:        "trailing backslash",
		"\xff":      "it is not UTF-8",
		`a\{1001\}`: "invalid repeat count",
	} {
		if _, err := Compile(pattern, 0); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("Compile(%s): %v, want %s", pattern, err, want)
		}
	}
}

func TestLiteral(t *testing.T) {
	for pattern, want := range map[string]string{
		`^.*foo[0-9]+`: "foo", `a(bcd)+e?`: "bcd", `ab|cd`: "", `(abc){2}x`: "abc", `(ab)\1cde`: "cde",
	} {
		re, err := Compile(pattern, Extended)
		if err != nil {
			t.Fatal(err)
		}
		if got := re.Literal(); string(got) != want {
			t.Errorf("Literal of %s: %s, want %s", pattern, got, want)
		}
	}
	re, err := Compile("x*[a-z]Foo1$", FoldCase)
	if err != nil {
		t.Fatal(err)
	}
	if got := re.Literal(); len(got) > 0 {
		t.Errorf("without case: %s", got)
	}
}

// Two patterns that take exponential time where nothing is remembered.
func TestBacktrackingIsBounded(t *testing.T) {
	text := []byte(strings.Repeat("a", 60) + "b")
	for _, pattern := range []string{`((a*)*)*\<c?$`, `(a|aa)*(x?)\2$`} {
		re, err := Compile(pattern, Extended)
		if err != nil {
			t.Fatal(err)
		}
		re.FindAll(text, 1)
	}
}

// FuzzMatcher compares the matcher with package regexp, on patterns that both know.
func FuzzMatcher(f *testing.F) {
	for _, pattern := range []string{`(a|ab)(c|bcd)(d*)`, `(a*)*b?$`, `\bx+|^y{2,3}`, `[^a]*(b|)c`, `(a?){3}`} {
		f.Add(pattern, "abcd xxyyy")
	}
	f.Fuzz(func(t *testing.T, pattern, text string) {
		if len(pattern) > 30 || len(text) > 50 {
			return
		}
		re, err := Compile(pattern, Extended|ASCII)
		if err != nil || re.exact != nil {
			return
		}
		want := fmt.Sprint(re.withGroups().FindAllSubmatchIndex([]byte(text), -1))
		re.exact = re.program()
		if got := fmt.Sprint(re.FindAll([]byte(text), -1)); got != want {
			t.Errorf("%q in %q: matcher %s, regexp %s", pattern, text, got, want)
		}
		if re.literal != nil && want != "[]" && !strings.Contains(text, string(re.literal)) {
			t.Errorf("%q matches %q without its literal %q", pattern, text, re.literal)
		}
	})
}
