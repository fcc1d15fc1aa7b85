package labels

import (
	"fmt"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	longest, most := strings.Repeat("a", 63), Labels{}
	for i := range Max {
		most[fmt.Sprint("k", i)] = ""
	}
	for _, text := range []string{"", "a=", "a=b,c=d", "A_b.c/d-e=-F", longest + "=" + longest, most.String()} {
		if got, err := Parse(text); err != nil || got.String() != text {
			t.Errorf("%q is read as %q, %v", text, got, err)
		}
	}
	for _, text := range []string{"a", "=b", "a=b,a=c", "a=b=c", "a=b c", "a\nb=c", "-a=b", "a-=b", longest + "a=b", "a=b" + longest, most.String() + ",z="} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestContains(t *testing.T) {
	own := Labels{"role": "web", "ssd": ""}
	for text, want := range map[string]bool{"": true, "role=web": true, "role=web,ssd=": true, "role=db": false, "zone=": false, "role=web,zone=a": false} {
		other, err := Parse(text)
		if err != nil || own.Contains(other) != want {
			t.Errorf("%q: want %t, %v", text, want, err)
		}
	}
}

func TestCheckName(t *testing.T) {
	for name, valid := range map[string]bool{
		"a": true, "web-1": true, strings.Repeat("a", 63): true,
		"": false, "-a": false, "a-": false, "Web": false, "a.b": false, "a/b": false, "a:b": false, strings.Repeat("a", 64): false,
	} {
		if err := CheckName(name); (err == nil) != valid {
			t.Errorf("%q: %v", name, err)
		}
	}
}
