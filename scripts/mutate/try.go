package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

// A suite is a package's test binary.
type suite struct{ root, dir, binary string }

// A test is one test function, as it ran without a mutant.
type test struct {
	suite
	name    string
	took    time.Duration
	cpu     time.Duration
	notices map[int]bool // the mutants that would change something while it runs
	kills   atomic.Int32
}

// try finds the fate of each mutant that the record lacks.
func (o options) try(p *program, mutants []mutant, results *record) error {
	mutants = slices.DeleteFunc(slices.Clone(mutants), func(m mutant) bool { return results.fates[m.name] != "" })
	if len(mutants) == 0 {
		return nil
	}
	listed, err := p.testPattern()
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()
	tests, err := p.findTests(cmp.Or(o.tests, listed), work)
	if err != nil {
		return err
	}
	var runs errgroup.Group
	runs.SetLimit(runtime.GOMAXPROCS(0))
	for _, m := range mutants {
		runs.Go(func() error {
			f, err := fateOf(m, tests)
			if err != nil {
				return err
			}
			return results.add(m, f)
		})
	}
	err = runs.Wait()
	for _, t := range tests {
		if o.verbose {
			fmt.Printf("%s takes %v of CPU time, and has killed %d\n", t.name, t.cpu.Round(time.Millisecond), t.kills.Load())
		}
	}
	return err
}

// findTests returns the quickest first.
func (p *program) findTests(pattern, work string) (tests []*test, err error) {
	for _, dir := range p.suites {
		s, err := p.build(dir, work)
		if err != nil {
			return nil, err
		}
		own, err := s.trace(pattern)
		if err != nil {
			return nil, err
		}
		tests = append(tests, own...)
	}
	if len(tests) == 0 {
		return nil, fmt.Errorf("found no test that matches %s and passes", pattern)
	}
	slices.SortFunc(tests, func(a, b *test) int { return cmp.Compare(a.took, b.took) })
	return tests, nil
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

// run confines a command, because a mutant of code that erases may erase something else. It gets
// a read-only host without disks, network or other processes, and limits for endless loops.
// A shell is PID 1, because bubblewrap's own does not pass on the CPU time that was used.
func (s suite) run(variable string, cpu time.Duration, command ...string) (output string, used time.Duration, err error) {
	out := filepath.Dir(s.binary)
	cmd := exec.Command("bwrap", slices.Concat(
		strings.Fields(`--ro-bind / / --dev /dev --proc /proc --tmpfs /run --perms 1777 --tmpfs /tmp --perms 0755 --dir`), []string{filepath.Dir(out)},
		[]string{"--ro-bind", s.root, s.root, "--bind", out, out, "--chdir", filepath.Join(s.root, s.dir)},
		strings.Fields(`--unshare-net --unshare-pid --unshare-ipc --unshare-uts --die-with-parent --new-session --as-pid-1
			--cap-drop CAP_SYS_TIME --cap-drop CAP_SYS_MODULE --cap-drop CAP_SYS_BOOT`),
		[]string{"sh", "-c", `"$@"; exit $?`, "sh", "prlimit", "--data=3000000000", fmt.Sprint("--cpu=", int(cpu.Seconds()))}, command)...)
	cmd.Env = append(os.Environ(), variable, "TMPDIR=/tmp", "COREBOX_TEST_SEED=1")
	printed, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		return "", 0, err
	}
	if strings.HasPrefix(string(printed), "bwrap: ") { // no verdict of a test
		return "", 0, fmt.Errorf("cannot confine the tests: %s", printed)
	}
	return string(printed), cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), err
}

func failed(err error) bool { return errors.As(err, new(*exec.ExitError)) }

// trace runs each test without a mutant, and returns those that pass.
func (s suite) trace(pattern string) ([]*test, error) {
	const limit = 10 * time.Minute
	if _, err := os.Stat(s.binary); err != nil {
		return nil, nil // the package has no tests of its own
	}
	names, _, err := s.run("MUTANT=0", limit, s.binary, "-test.list", pattern)
	if err != nil {
		return nil, fmt.Errorf("cannot list the tests: %w\n%s", err, names)
	}
	var tests []*test
	file := filepath.Join(filepath.Dir(s.binary), "trace")
	for name := range strings.FieldsSeq(names) {
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			return nil, err
		}
		start := time.Now()
		output, cpu, err := s.run("MUTANT_TRACE="+file, limit, s.binary, "-test.timeout="+limit.String(), "-test.run=^"+name+"$")
		if failed(err) {
			fmt.Printf("left out, because it fails without a mutant: %s %s: %s\n", s.dir, name, abridge(output))
			continue
		}
		if err != nil {
			return nil, err
		}
		t := &test{suite: s, name: name, took: time.Since(start), cpu: cpu, notices: map[int]bool{}}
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

// fateOf runs the tests that can notice a mutant, until one kills it.
func fateOf(m mutant, tests []*test) (fate, error) {
	result := unreached
	for _, t := range tests {
		if !t.notices[m.id] {
			continue
		}
		isKilled, err := isKilledBy(t.attempt, m.id, t.took)
		if err != nil {
			return "", fmt.Errorf("cannot judge %v by %s: %w", m, t.name, err)
		}
		if isKilled {
			t.kills.Add(1)
			return killed, nil
		}
		result = survived
	}
	return result, nil
}

// An outcome is that of one run of a test.
type outcome struct {
	passed  bool
	endless bool // it has used up its CPU time, which a busy host does not cause
	took    time.Duration
}

// attempt runs the test with a mutant, or with 0. Its timeout follows from the time that it usually takes.
func (t *test) attempt(id int, usual time.Duration) (outcome, error) {
	start, timeout := time.Now(), 4*time.Second+10*usual
	_, _, err := t.run(fmt.Sprint("MUTANT=", id), 2*time.Second+4*t.cpu, t.binary, "-test.failfast", "-test.timeout="+timeout.String(), "-test.run=^"+t.name+"$")
	o := outcome{passed: err == nil, took: time.Since(start)}
	if exit, hasRun := errors.AsType[*exec.ExitError](err); hasRun {
		o.endless = exit.ExitCode() == 128+int(syscall.SIGKILL)
		return o, nil
	}
	return o, err
}

// isKilledBy believes a quick failure. A slow one may be a timeout on a busy host. The test then has
// to pass without the mutant, and to fail with it again, within a timeout that fits the host's present speed.
func isKilledBy(attempt func(id int, usual time.Duration) (outcome, error), id int, usual time.Duration) (bool, error) {
	first, err := attempt(id, usual)
	if err != nil || first.passed {
		return false, err
	}
	if first.endless || first.took < time.Second+2*usual {
		return true, nil
	}
	control, err := attempt(0, first.took)
	if err != nil {
		return false, err
	}
	if !control.passed {
		return false, errors.New("the test now fails without a mutant too; it is unreliable, or the host is too busy")
	}
	second, err := attempt(id, max(usual, control.took))
	if err != nil {
		return false, err
	}
	return !second.passed, nil
}
