package batch

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestBatch(t *testing.T) {
	for _, test := range []struct {
		args, bytes int
		exact       bool
		want        string
	}{
		{0, 0, false, "cmd a bb ccc d"},
		{2, 0, false, "cmd a bb|cmd ccc d"},
		{3, 0, false, "cmd a bb ccc|cmd d"},
		{0, 9, false, "cmd a bb|cmd ccc|cmd d"},
		{0, 7, false, "cmd a|cmd bb|error"},
		{2, 9, true, "cmd a bb|error"},
	} {
		var calls []string
		b := Batch{Command: []string{"cmd"}, MaxArgs: test.args, MaxBytes: test.bytes, Exact: test.exact,
			Run: func(argv []string) error { calls = append(calls, strings.Join(argv, " ")); return nil }}
		var err error
		for _, arg := range []string{"a", "bb", "ccc", "d"} {
			if err = b.Add(arg); err != nil {
				calls = append(calls, "error")
				break
			}
		}
		if err == nil {
			b.Flush()
		}
		if got := strings.Join(calls, "|"); got != test.want {
			t.Errorf("%+v: %s", test, got)
		}
	}
}

func TestErrorOfRun(t *testing.T) {
	failed := errors.New("failed")
	b := Batch{MaxArgs: 1, Run: func(argv []string) error {
		if !slices.Equal(argv, []string{"x"}) {
			t.Errorf("called with %q", argv)
		}
		return failed
	}}
	if err := b.Add("x"); err != failed {
		t.Errorf("Add gave %v", err)
	}
}
