//go:build full

package same

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/corebox-os/corebox/applets"
	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

// With TestMain, PATH finds corebox's etcdctl.
func TestMain(m *testing.M) { clitest.Main(m, applets.Table(), applets.Main) }

// TestSame runs the lines of each file in testdata with /bin/sh, from first to last.
func TestSame(t *testing.T) {
	peers, err := filepath.Abs("../../../build/peers")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(peers, "etcd")); err != nil {
		t.Fatalf("%v: scripts/kv/peers/build makes it", err)
	}
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no command lines", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			theirs := side{start(t, peers), peers + ":" + os.Getenv("PATH"), t.TempDir()}
			ours := side{start(t, peers), os.Getenv("PATH"), t.TempDir()}
			for line := range strings.Lines(string(text)) {
				line = strings.TrimSpace(line)
				if line == "" || line[0] == '#' {
					continue
				}
				var want, got string
				var both sync.WaitGroup
				both.Go(func() { want = theirs.run(line) })
				both.Go(func() { got = ours.run(line) })
				both.Wait()
				if got != want {
					t.Errorf("%s\n-- kvctl:\n%s-- etcdctl:\n%s", line, got, want)
				}
			}
		})
	}
}

// upto runs a command that goes on for ever, and prints its output as far as a word. What
// the file typed has comes from its standard input, which stays open.
const upto = `upto() {
	word=$1 tries=0; shift
	{ cat typed; exec sleep 60; } 2>/dev/null | "$@" >seen 2>&1 &
	until grep -q "$word" seen; do
		tries=$((tries + 1))
		[ $tries -lt 600 ] || { echo "not within 30 s: $word"; break; }
		sleep 0.05
	done
	kill $!
	sed "/$word/q" seen; rm -f typed
}
`

// A side is a store, and a PATH with one of the two clients.
type side struct{ endpoint, path, dir string }

// run returns what a command line printed, and its exit code, without what differs between
// two runs of the same program.
func (s side) run(line string) string {
	var out, errors bytes.Buffer
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", upto+line)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "PATH="+s.path, "ETCDCTL_ENDPOINTS="+s.endpoint, "PEERS_ENDPOINT="+s.endpoint)
	cmd.Stdout, cmd.Stderr = &out, &errors
	err := cmd.Run()
	_ = cmd.Cancel() // whoever still types
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	text := fmt.Sprintf("%s%sexit: %v\n", &out, &errors, err)
	text = strings.ReplaceAll(text, s.endpoint, "STORE")
	for _, rule := range changing {
		text = rule.pattern.ReplaceAllString(text, rule.with)
	}
	return text
}

var changing = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`(?m)^\{"level":.*\n`), ""},  // the log of etcdctl
	{regexp.MustCompile(`(?m)^etcdctl: .*\n`), ""},   // what kvctl says beyond it
	{regexp.MustCompile(`[0-9.]+[mµn]?s\b`), "TIME"}, // durations
	{regexp.MustCompile(`("raft_?[Tt]erm":|"RaftTerm" : )\d+`), "${1}TERM"},
	{regexp.MustCompile(`("[dD][bB]Size(?:InUse)?" ?: ?)\d+`), "${1}SIZE"},
	{regexp.MustCompile(`\d+ kB|\d+%`), "SIZE"},
	{regexp.MustCompile(`\b[0-9a-f]{15,16}\b`), "ID"}, // leases
	{regexp.MustCompile(`"ID":\d{15,}`), `"ID":N`},
}

// start runs a new etcd and returns its address. The ids of cluster and member come from
// the address for peers, which says the same for all, so that they are the same.
func start(t *testing.T, peers string) string {
	t.Helper()
	client, peer := freePort(t), freePort(t)
	var log bytes.Buffer
	cmd := exec.Command(filepath.Join(peers, "etcd"), "--name", "m1", "--data-dir", t.TempDir(),
		"--listen-client-urls", "http://"+client, "--advertise-client-urls", "http://127.0.0.1:2379",
		"--listen-peer-urls", "http://"+peer, "--initial-advertise-peer-urls", "http://127.0.0.1:2380",
		"--initial-cluster", "m1=http://127.0.0.1:2380")
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		if t.Failed() {
			t.Logf("the end of etcd's log:\n%s", log.Bytes()[max(0, log.Len()-2000):])
		}
	})
	wait := exec.Command(filepath.Join(peers, "etcdctl"), "--endpoints", client, "get", "ready", "--command-timeout", "1m")
	if out, err := wait.CombinedOutput(); err != nil {
		t.Fatalf("etcd does not answer: %v\n%s", err, out)
	}
	return client
}

func freePort(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}
