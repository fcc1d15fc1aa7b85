package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A test is one test function, as it ran without a mutant.
type test struct {
	name    string
	took    time.Duration
	notices map[int]bool // the mutants that would change a value while it runs
}

// A suite is a package's test binary.
type suite struct {
	dir, binary, scratch string
}

// try builds the package's tests, and runs them with each mutant.
func (p *program) try() (outcomes []outcome, err error) {
	work, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	all, err := build(p.dir, work, p.overlay)
	if err != nil {
		return nil, err
	}
	tests, err := all.trace(cmp.Or(p.tests, "^Test"))
	if err != nil {
		return nil, err
	}
	for _, m := range p.mutants {
		s := all
		if m.overlay != nil {
			s, err = build(p.dir, work, m.overlay)
			if err != nil {
				return nil, err
			}
		}
		o, err := s.try(m, tests)
		if err != nil {
			return nil, err
		}
		outcomes = append(outcomes, o)
	}
	return outcomes, nil
}

func build(dir, work string, overlay map[string]string) (suite, error) {
	out, err := os.MkdirTemp(work, "")
	if err != nil {
		return suite{}, err
	}
	replace := map[string]string{}
	for name, contents := range overlay {
		replace[name] = filepath.Join(out, fmt.Sprint(len(replace), ".go"))
		if err := os.WriteFile(replace[name], []byte(contents), 0o600); err != nil {
			return suite{}, err
		}
	}
	config, _ := json.Marshal(map[string]map[string]string{"Replace": replace}) // strings always encode
	configFile := filepath.Join(out, "overlay.json")
	if err := os.WriteFile(configFile, config, 0o600); err != nil {
		return suite{}, err
	}
	s := suite{dir: dir, binary: filepath.Join(out, "test"), scratch: work}
	output, err := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", configFile, "-o", s.binary, "./"+dir).CombinedOutput()
	if err != nil {
		return s, fmt.Errorf("cannot compile: %w\n%s", err, output)
	}
	return s, nil
}

func (s suite) run(variable string, args ...string) (string, error) {
	cmd := exec.Command(s.binary, args...)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), variable, "TMPDIR="+s.scratch) // a test that panics leaves its files
	output, err := cmd.CombinedOutput()
	return string(output), err
}

// trace runs each test without a mutant, and returns them with the fastest first.
func (s suite) trace(pattern string) ([]test, error) {
	names, err := s.run("MUTANT=0", "-test.list", pattern)
	if err != nil || names == "" {
		return nil, fmt.Errorf("found no test that matches %s: %s", pattern, names)
	}
	var tests []test
	file := filepath.Join(s.scratch, "trace")
	for name := range strings.FieldsSeq(names) {
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			return nil, err
		}
		start := time.Now()
		output, err := s.run("MUTANT_TRACE="+file, "-test.timeout=10m", "-test.run=^"+name+"$")
		if err != nil {
			return nil, fmt.Errorf("%s fails without a mutant: %w\n%s", name, err, output)
		}
		t := test{name: name, took: time.Since(start), notices: map[int]bool{}}
		ids, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for text := range strings.FieldsSeq(string(ids)) {
			id, _ := strconv.Atoi(text) // mutated has written it
			t.notices[id] = true
		}
		tests = append(tests, t)
	}
	slices.SortFunc(tests, func(a, b test) int { return cmp.Compare(a.took, b.took) })
	return tests, nil
}

// try runs the tests that can notice a mutant, until one fails.
func (s suite) try(m mutant, tests []test) (outcome, error) {
	for _, t := range tests {
		if m.overlay == nil && !t.notices[m.id] {
			continue
		}
		limit := 5*time.Second + 10*t.took
		output, err := s.run(fmt.Sprint("MUTANT=", m.id), "-test.failfast", "-test.timeout="+limit.String(), "-test.run=^"+t.name+"$")
		if _, failed := errors.AsType[*exec.ExitError](err); failed {
			return outcome{mutant: m, killed: true, hung: strings.Contains(output, "panic: test timed out")}, nil
		}
		if err != nil {
			return outcome{}, err
		}
	}
	return outcome{mutant: m}, nil
}
