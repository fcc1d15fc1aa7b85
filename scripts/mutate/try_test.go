//go:build full

package main

import (
	"regexp"
	"strings"
	"testing"
)

func TestFatesAndLimit(t *testing.T) {
	sample, o := inSample(t), options{mutants: regexp.MustCompile(""), tests: "^Test"}
	sample.limit = 4
	if err := o.check(sample, nil); err == nil || !strings.Contains(err.Error(), "5 mutants survive") {
		t.Errorf("with a limit of 4: %v", err)
	}
	if err := o.check(sample, map[string]string{"p/sample.go decide: force: true -> false": "a reason"}); err != nil {
		t.Errorf("with one reason: %v", err)
	}
	r, err := openRecord(sample, o.tests, false)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range sampleFates {
		want, name, _ := strings.Cut(line, " ")
		if got := r.fates["p/sample.go "+name]; got != fate(want) {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

func TestTestsAreLeftOut(t *testing.T) {
	targets, err := parseTargets("p 0\n  without TestOther\n  without TestDecide\n")
	if err != nil {
		t.Fatal(err)
	}
	inSample(t)
	o := options{mutants: regexp.MustCompile(""), tests: "^Test"}
	if err := o.check(targets[0], nil); err == nil || !strings.Contains(err.Error(), "found no test") {
		t.Errorf("without the only test: %v", err)
	}
}
