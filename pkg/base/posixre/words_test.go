package posixre

import (
	"reflect"
	"testing"
)

// FuzzWords compares the DFA's search for whole words with the matcher's.
func FuzzWords(f *testing.F) {
	for _, pattern := range []string{"a[a-z]*", "a.*b", "a*", "-*b", "a|ab|ab-", "[a-zé-]+", `\<a`, "^a|b$", "(a)b"} {
		f.Add(pattern, "ba ab abc_ a-b aa1 xa a éa aé b-b --b ab-c1 ab-c \xffa b")
	}
	f.Fuzz(func(t *testing.T, pattern, text string) {
		fast, err := Compile(pattern, Extended|Word)
		if err != nil {
			return
		}
		exact, _ := Compile(pattern, Extended|Word)
		exact.words = false
		got, want := fast.FindAll([]byte(text), -1), exact.FindAll([]byte(text), -1)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%q in %q: got %v, want %v", pattern, text, got, want)
		}
	})
}

func TestWordsNeedNoMatcher(t *testing.T) {
	re, err := Compile("a[a-z]*", Word)
	if err != nil {
		t.Fatal(err)
	}
	if got := re.Spans([]byte("banana and a cat"), -1); len(got) != 2 || re.matcher.text != nil {
		t.Errorf("got %v, and the matcher has seen %q", got, re.matcher.text)
	}
}
