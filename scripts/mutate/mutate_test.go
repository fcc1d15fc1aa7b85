package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// This notices a renamed function without running any mutant.
func TestTargetsAndSurvivorsExist(t *testing.T) {
	reasons, err := parseSurvivors(survivorsText)
	if err != nil {
		t.Fatal(err)
	}
	for _, target := range targets() {
		p, err := instrument(os.DirFS("../.."), target)
		if err != nil {
			t.Error(err)
			continue
		}
		for _, m := range p.mutants {
			delete(reasons, m.name)
		}
	}
	for name := range reasons {
		t.Errorf("survivors.txt has a mutant that no longer exists: %s", name)
	}
}

const sample = `package p

func decide(a, b int) (bool, error) {
	if err := read(); err != nil {
		return false, err
	}
	if err := check(); err != nil {
		return false, err
	}
	switch {
	case a > 0 && !even(b):
	}
	return a > 0, nil
}

func other(a int) bool { return a == 1 }
`

func TestInstrument(t *testing.T) {
	p, err := instrument(fstest.MapFS{"p/p.go": {Data: []byte(sample)}}, target{dir: "p", code: []string{"p.go decide"}})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, m := range p.mutants {
		got = append(got, strings.TrimPrefix(m.name, "p/p.go decide: "))
	}
	want := []string{"err != nil -> false", "a > 0 -> false", "a > 0 -> true", "!even(b) -> false", "!even(b) -> true", "a > 0 #2 -> false", "a > 0 #2 -> true"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if code := p.overlay["p/p.go"]; !strings.Contains(code, "case mutated(4, a > 0) && mutated(6, !even(b)):") {
		t.Errorf("the conditions are not wrapped:\n%s", code)
	}
}

func TestOnlyAReasonExcusesASurvivor(t *testing.T) {
	if _, err := parseSurvivors("# why\na\n\nb\n"); err == nil {
		t.Error("b needs no reason")
	}
	reasons, err := parseSurvivors("# why\na\n")
	if err != nil {
		t.Fatal(err)
	}
	var got tally
	for _, o := range []outcome{{mutant: mutant{name: "a"}}, {mutant: mutant{name: "b"}}, {mutant: mutant{name: "c"}, killed: true}} {
		got.add(o, reasons)
	}
	if want := (tally{killed: 1, explained: 1, unexplained: 1}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
