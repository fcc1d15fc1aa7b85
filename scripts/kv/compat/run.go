package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"syscall"
	"time"
)

type options struct {
	etcd, etcdctl string
	part          string // of each test
	bin           string // holds both under etcd's names
	logs          string
	timeout       time.Duration
}

// run runs one test; its output goes to a file.
func (o options) run(r row) (err error) {
	if err := os.MkdirAll(o.logs, 0o755); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(o.logs, r.name()+".log"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	suite, err := filepath.Abs("build/peers/" + r.Suite + ".test")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), o.timeout)
	defer cancel()
	// Some tests look for the address of the way out, which leads nowhere.
	const network = `ip link set lo up && ip link add out type bridge && ip address add 192.0.2.1/24 dev out && ip link set out up && ip route add default dev out`
	// A pid namespace ends with its first process, and so does every server that a test forgot.
	cmd := exec.CommandContext(ctx, "unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
		"sh", "-c", network+` && exec "$@"`, "sh", suite, "-bin-dir="+o.bin, "-test.v", "-test.run=^"+r.Test+"$/"+o.part)
	cmd.Dir = filepath.Join("build/peers/tests", r.Suite)
	cmd.Env = append(os.Environ(), "E2E_TEST_MINIMAL=true")
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Run(); ctx.Err() != nil {
		return fmt.Errorf("took longer than %v", o.timeout)
	} else if err != nil {
		return err
	}
	output, err := os.ReadFile(log.Name())
	if err != nil {
		return err
	}
	return checkRan(output)
}

// checkRan reads the output of a suite that has exited with 0, which it also does without running a test.
func checkRan(output []byte) error {
	switch {
	case regexp.MustCompile(`(?m)^--- SKIP`).Match(output):
		return errors.New("skipped itself")
	case regexp.MustCompile(`(?m)^testing: warning: no tests to run`).Match(output):
		return errors.New("the suite has no such test, or no such subtest")
	}
	return nil
}

// results are those of the tests that have run so far.
type results struct {
	mutex    sync.Mutex
	passed   int
	failed   []row // but should not
	surprise []row // passed, but the list says why they cannot
}

func (s *results) add(r row, err error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	switch {
	case err == nil && r.passes():
		s.passed++
		fmt.Println("ok  ", r.name())
	case err == nil:
		s.surprise = append(s.surprise, r)
		fmt.Println("ok  ", r.name(), "(the list says that it fails)")
	case r.passes():
		s.failed = append(s.failed, r)
		fmt.Println("FAIL", r.name()+":", err)
	default:
		fmt.Println("no  ", r.name()+":", r.Why)
	}
}

func (s *results) verdict() error {
	fmt.Printf("%d passed, %d failed that should pass\n", s.passed, len(s.failed))
	if len(s.surprise) > 0 {
		fmt.Printf("%d passed that should fail: correct %s\n", len(s.surprise), list)
	}
	if len(s.failed) > 0 {
		return errors.New("etcd's tests fail against kvd; their output is in build/compat")
	}
	return nil
}
