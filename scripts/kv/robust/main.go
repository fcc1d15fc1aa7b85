// Robust runs etcd's robustness suite, unchanged, against kvd: its traffic, its faults, and its
// validators of linearizability, watches and serializable reads. `make test-full part=kv` runs it.
//
// The suite picks a fault at random, so each one is started until it comes up. The validators read
// the committed requests from a WAL of etcd's format, which is made from the members' backups.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/corebox-os/corebox/scripts/kv/cluster"
)

// A scenario is a kind of traffic and a fault, by the suite's names.
type scenario struct{ traffic, fault string }

func scenarios() []scenario {
	return []scenario{
		{"KubernetesLowTraffic", "blackholePeerNetwork"},
		{"EtcdTrafficDeleteLeases", "delayPeerNetwork"},
		{"KubernetesLowTraffic", "MemberReplace"}, // which takes a snapshot
		{"EtcdTrafficDeleteLeases", "Kill"},
		{"EtcdHighTraffic", "dropPeerNetwork"},
	}
}

// wrapper is what the suite starts as etcd. The suite's data directory gets only the WAL. kvd has
// its own, which is a new one whenever the suite has wiped a member.
// The suite passes no environment on, so the script finds the rest from its own path.
const wrapper = `#!/bin/sh
RUN=${0%/bin/etcd}
PROGRAM=$RUN/bin/corebox
for arg; do
	shift
	case $arg in
	--version) exec "$PROGRAM" etcd --version ;;
	--data-dir=*) data=${arg#*=} ;;
	--data-dir) next=1 ;;
	*) if [ "${next:-}" ]; then data=$arg next=; else set -- "$@" "$arg"; fi ;;
	esac
done
[ "${data:-}" ] || exec "$PROGRAM" etcd "$@"
mkdir -p "$data/member" && ln -sfn "$RUN/wal" "$data/member/wal"
own=$RUN/data-$(stat -c %i-%W "$data/member")
exec "$PROGRAM" etcd "$@" --data-dir="$own" --backup-url="$RUN/backups" --backup-log-interval=100ms
`

func main() {
	program := flag.String("program", "build/corebox", "corebox binary (`file`)")
	dir := flag.String("dir", "build/robust", "`directory` for the logs and the reports")
	only := flag.String("run", ".", "run only the faults that match this `expression`")
	flag.Parse()
	err := cluster.Enter()
	if err == nil {
		err = runAll(*program, *dir, *only)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "robust:", err)
		os.Exit(1)
	}
}

func runAll(program, dir, only string) error {
	wanted, err := regexp.Compile(only)
	if err != nil {
		return err
	}
	if err := serveFailpoints(); err != nil {
		return err
	}
	var failures []error
	for _, s := range scenarios() {
		if !wanted.MatchString(s.fault) {
			continue
		}
		err := s.runUntilPicked(program, filepath.Join(dir, s.fault))
		fmt.Printf("%s with %s: passed: %t\n", s.traffic, s.fault, err == nil)
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

var errNotPicked = errors.New("the suite did not pick this fault")

func (s scenario) runUntilPicked(program, dir string) (err error) {
	for range 100 {
		err = s.run(program, dir)
		if !errors.Is(err, errNotPicked) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w; see %s", s.fault, err, dir)
	}
	return nil
}

func (s scenario) run(program, dir string) error {
	cmd, err := s.prepare(program, dir)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute)
	defer cancel()
	converted, err := serveWAL(ctx, filepath.Join(dir, "backups"), filepath.Join(dir, "wal"))
	if err != nil {
		return err
	}
	output, failure := cmd.CombinedOutput()
	cancel()
	if err := os.WriteFile(filepath.Join(dir, "suite.log"), output, 0o644); err != nil {
		return err
	}
	conversion := <-converted
	if bytes.Contains(output, []byte("--- SKIP")) {
		return errors.New("the suite skipped the test")
	}
	if failure == nil && !bytes.Contains(output, []byte("ClusterOfSize3/"+s.fault)) {
		return errNotPicked
	}
	if err := errors.Join(failure, conversion); err != nil {
		return err
	}
	for _, verdict := range []string{"Linearization success", "Watch validation success", "Serializable validation success"} {
		if !bytes.Contains(output, []byte(verdict)) {
			return fmt.Errorf("the suite did not report %q", verdict)
		}
	}
	return nil
}

func (s scenario) prepare(program, dir string) (*exec.Cmd, error) {
	here, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	absolute := func(path string) string {
		if filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(here, path)
	}
	dir = absolute(dir)
	if err := os.RemoveAll(dir); err != nil {
		return nil, err
	}
	for _, name := range []string{"bin", "backups", "wal", "reports"} {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o755); err != nil {
			return nil, err
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "bin/etcd"), []byte(wrapper), 0o755); err != nil {
		return nil, err
	}
	if err := os.Symlink(absolute(program), filepath.Join(dir, "bin/corebox")); err != nil {
		return nil, err
	}
	cmd := exec.Command(absolute("build/peers/robustness.test"), "-bin-dir="+filepath.Join(dir, "bin"), "-test.v", "-test.timeout=15m",
		"-test.run=^TestRobustnessExploratory$/^"+s.traffic+"$/^ClusterOfSize3$/^"+s.fault+"$")
	cmd.Dir = "build/peers/tests/robustness"
	cmd.Env = append(os.Environ(), "RESULTS_DIR="+filepath.Join(dir, "reports"))
	return cmd, nil
}
