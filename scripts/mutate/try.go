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

// A suite is a package's test binary.
type suite struct{ root, dir, binary string }

// A test is one test function, as it ran without a mutant.
type test struct {
	suite
	name    string
	took    time.Duration
	notices map[int]bool // the mutants that would change something while it runs
}

// try finds the fate of each mutant that the record lacks.
func (p *program) try(t target, pattern string, mutants []mutant, results *record) error {
	mutants = slices.DeleteFunc(slices.Clone(mutants), func(m mutant) bool { return results.fates[m.name] != "" })
	if len(mutants) == 0 {
		return nil
	}
	work, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()
	var tests []test
	for _, dir := range t.suites {
		s, err := p.build(dir, work)
		if err != nil {
			return err
		}
		own, err := s.trace(pattern, t.without)
		if err != nil {
			return err
		}
		tests = append(tests, own...)
	}
	if len(tests) == 0 {
		return fmt.Errorf("found no test that matches %s and passes", pattern)
	}
	slices.SortFunc(tests, func(a, b test) int { return cmp.Compare(a.took, b.took) })
	for _, m := range mutants {
		f, err := fateOf(m, tests)
		if err != nil {
			return err
		}
		if err := results.add(m, f); err != nil {
			return err
		}
	}
	return nil
}

func (p *program) build(dir, work string) (suite, error) {
	root, err := os.Getwd()
	if err != nil {
		return suite{}, err
	}
	out, err := os.MkdirTemp(work, "")
	if err != nil {
		return suite{}, err
	}
	if err := os.Chmod(out, 0o755); err != nil { // some tests run their binary as another user
		return suite{}, err
	}
	replace := map[string]string{}
	for name, contents := range p.overlay {
		replace[name] = filepath.Join(out, filepath.Base(name))
		if err := os.WriteFile(replace[name], []byte(contents), 0o600); err != nil {
			return suite{}, err
		}
	}
	config, _ := json.Marshal(map[string]map[string]string{"Replace": replace}) // strings always encode
	configFile := filepath.Join(out, "overlay.json")
	if err := os.WriteFile(configFile, config, 0o600); err != nil {
		return suite{}, err
	}
	s := suite{root: root, dir: dir, binary: filepath.Join(out, "test")}
	output, err := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", configFile, "-o", s.binary, "./"+dir).CombinedOutput()
	if err != nil {
		return s, fmt.Errorf("cannot compile: %w\n%s", err, output)
	}
	return s, nil
}

// run confines the binary, because a mutant of code that erases may erase something else. It gets
// a read-only host without disks, network or other processes, and limits for endless loops.
func (s suite) run(variable string, cpu time.Duration, args ...string) (string, error) {
	out := filepath.Dir(s.binary)
	cmd := exec.Command("bwrap", slices.Concat(
		strings.Fields(`--ro-bind / / --dev /dev --proc /proc --tmpfs /run --perms 1777 --tmpfs /tmp --perms 0755 --dir`), []string{filepath.Dir(out)},
		[]string{"--ro-bind", s.root, s.root, "--bind", out, out, "--chdir", filepath.Join(s.root, s.dir)},
		strings.Fields(`--unshare-net --unshare-pid --unshare-ipc --unshare-uts --die-with-parent --new-session
			--cap-drop CAP_SYS_TIME --cap-drop CAP_SYS_MODULE --cap-drop CAP_SYS_BOOT`),
		[]string{"prlimit", "--data=3000000000", fmt.Sprint("--cpu=", int(cpu.Seconds())), s.binary}, args)...)
	cmd.Env = append(os.Environ(), variable, "TMPDIR=/tmp")
	output, err := cmd.CombinedOutput()
	if strings.HasPrefix(string(output), "bwrap: ") { // no verdict of a test
		return "", fmt.Errorf("cannot confine the tests: %s", output)
	}
	return string(output), err
}

func failed(err error) bool { return errors.As(err, new(*exec.ExitError)) }

// trace runs each test without a mutant, and returns those that pass.
func (s suite) trace(pattern string, without []string) ([]test, error) {
	const limit = 10 * time.Minute
	if _, err := os.Stat(s.binary); err != nil {
		return nil, nil // the package has no tests of its own
	}
	names, err := s.run("MUTANT=0", limit, "-test.list", pattern)
	if err != nil {
		return nil, fmt.Errorf("cannot list the tests: %w\n%s", err, names)
	}
	var tests []test
	file := filepath.Join(filepath.Dir(s.binary), "trace")
	for name := range strings.FieldsSeq(names) {
		if slices.Contains(without, name) {
			continue
		}
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			return nil, err
		}
		start := time.Now()
		output, err := s.run("MUTANT_TRACE="+file, limit, "-test.timeout="+limit.String(), "-test.run=^"+name+"$")
		if failed(err) {
			fmt.Printf("left out, because it fails without a mutant: %s %s: %s\n", s.dir, name, abridge(output))
			continue
		}
		if err != nil {
			return nil, err
		}
		t := test{suite: s, name: name, took: time.Since(start), notices: map[int]bool{}}
		ids, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for text := range strings.FieldsSeq(string(ids)) {
			id, _ := strconv.Atoi(text) // mutantIs has written it
			t.notices[id] = true
		}
		tests = append(tests, t)
	}
	return tests, nil
}

// fateOf runs the tests that can notice a mutant, until one fails or hangs.
func fateOf(m mutant, tests []test) (fate, error) {
	result := unreached
	for _, t := range tests {
		if !t.notices[m.id] {
			continue
		}
		timeout := 10*time.Second + 10*t.took
		_, err := t.run(fmt.Sprint("MUTANT=", m.id), 2*time.Second+4*t.took, "-test.failfast", "-test.timeout="+timeout.String(), "-test.run=^"+t.name+"$")
		if failed(err) {
			return killed, nil
		}
		if err != nil {
			return "", err
		}
		result = survived
	}
	return result, nil
}
