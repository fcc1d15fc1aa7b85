//go:build full || node

package same

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// TestSame runs the lines with Debian's docker, on boxd and on dockerd.
func TestSame(t *testing.T) {
	debian := filepath.Join(peers(t), "usr/bin")
	compare(t, startBoxd(t, "boxd", debian), startDockerd(t, debian), "testdata/differences.txt", "testdata/*.sh")
}

// TestNewest does the same with the newest docker, which speaks the API of Debian's dockerd to both.
func TestNewest(t *testing.T) {
	t.Setenv("DOCKER_API_VERSION", "1.45")
	client := filepath.Join(peers(t), "new") + ":" + filepath.Join(peers(t), "usr/bin")
	compare(t, startBoxd(t, "newest", client), startDockerd(t, client), "testdata/differences.txt", "testdata/*.sh")
}

func peers(t testing.TB) string {
	t.Helper()
	dir, err := filepath.Abs("../../../build/peers/docker")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "usr/sbin/dockerd")); err != nil {
		t.Fatalf("%v: scripts/box/peers/build makes it", err)
	}
	return dir
}

// compare runs the lines of all files with /bin/sh, from first to last.
func compare(t *testing.T, ours, theirs side, reasons string, patterns ...string) {
	excused := differences(t, reasons)
	var files []string
	for _, pattern := range patterns {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatal("no command lines", pattern, err)
		}
		files = append(files, found...)
	}
	lines, same, needed := 0, 0, map[string]bool{}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".sh"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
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
				lines++
				reason, differs := excused[line]
				switch {
				case got == want:
					same++
				case !differs:
					t.Errorf("%s\n-- ours:\n%s-- theirs:\n%s", line, got, want)
				default:
					needed[line] = true
					t.Logf("%s: differs, %s", line, reason)
				}
			}
		})
	}
	for line := range excused {
		if !needed[line] {
			t.Errorf("%s\nis the same now; take it out of %s", line, reasons)
		}
	}
	t.Logf("%d of %d command lines say the same", same, lines)
}

// differences reads which lines differ, and why: a line with the reason, then the command.
func differences(t *testing.T, pattern string) map[string]string {
	files, _ := filepath.Glob(pattern) // without any, no line is excused
	var text []byte
	for _, file := range files {
		more, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, more...)
	}
	all, reason := map[string]string{}, ""
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		if text, ok := strings.CutPrefix(line, "# "); ok {
			reason = text
		} else if line != "" {
			all[line] = reason
		}
	}
	return all
}

// A side is an engine, and a folder to work in.
type side struct{ network, socket, path, dir, plugins string }

// command makes a command that runs in the engine's network namespace: two engines in one
// would pull at the same addresses.
func (s side) command(name string, args ...string) *exec.Cmd {
	return exec.Command("nsenter", append([]string{"--net=/run/netns/" + s.network, "--", name}, args...)...)
}

// sides numbers the network namespaces.
var sides atomic.Int32

func newSide(t testing.TB, name, socket, client string) side {
	t.Helper()
	s := side{fmt.Sprintf("same-%s-%d-%d", name, os.Getpid(), sides.Add(1)), socket, client + ":" + os.Getenv("PATH"), t.TempDir(), filepath.Join(peers(t), "cli-plugins")}
	for _, line := range []string{"test -x ../../../build/corebox || { echo make build makes it >&2; exit 1; }", "ip netns add " + s.network, "ip -n " + s.network + " link set lo up"} {
		if out, err := exec.Command("/bin/sh", "-c", line).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
	t.Cleanup(func() { exec.Command("ip", "netns", "del", s.network).Run() })
	return s
}

// run returns what a command line printed, and its exit code, without what differs between
// two runs of the same engine: which of the two outputs of a container comes first, for one.
func (s side) run(line string) string {
	var out, errors bytes.Buffer
	cmd := s.shell(line)
	cmd.Args = slices.Insert(cmd.Args, slices.Index(cmd.Args, "/bin/sh"), "timeout", "-s", "KILL", "180") // one that hangs fails alone
	cmd.Stdout, cmd.Stderr = &out, &errors
	err := cmd.Run()
	text := strings.ReplaceAll(out.String()+errors.String(), s.dir, "DIR") + fmt.Sprintf("exit: %v\n", err)
	for _, rule := range changing() {
		text = rule.pattern.ReplaceAllString(text, rule.with)
	}
	return text
}

// output returns all that a command line printed.
func (s side) output(line string) ([]byte, error) { return s.shell(line).CombinedOutput() }

func (s side) shell(line string) *exec.Cmd {
	cmd := s.command("/bin/sh", "-c", line)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "PATH="+s.path, "DOCKER_HOST=unix://"+s.socket, "DOCKER_BUILDKIT=0", "DOCKER_CONFIG="+s.dir, "HOME="+s.dir, "PLUGINS="+s.plugins)
	return cmd
}

type rule struct {
	pattern *regexp.Regexp
	with    string
}

var changing = sync.OnceValue(func() []rule {
	return []rule{
		{regexp.MustCompile(`(?m)^DEPRECATED: The legacy builder.*\n(            .*\n)+\n?`), ""},
		{regexp.MustCompile(`(?m)^( ---> Running in| ---> Removed intermediate container|Removing intermediate container) \w+\n`), ""}, // Debian's dockerd runs one for every instruction
		{regexp.MustCompile(`(?m)^time=.*(error waiting for container: context canceled|read/write on closed pipe)"\n`), ""},           // when a client loses a race
		{regexp.MustCompile(`\b[0-9a-f]{64}\b`), "ID"},
		{regexp.MustCompile(`\b[0-9a-f]{12}\b`), "ID"},
		{regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)`), "TIME"},
		{regexp.MustCompile(`(Less than a second|About a minute|\d+ (seconds?|minutes?))`), "TIME"},
		{regexp.MustCompile(`\b(172|192\.168)(\.\d+){2,3}(/\d+)?\b`), "ADDRESS"},
		{regexp.MustCompile(`([0-9a-f]{2}:){5}[0-9a-f]{2}`), "MAC"},
		{regexp.MustCompile(` +`), " "}, // columns are as wide as names and ids
	}
})

func start(t testing.TB, socket string, cmd *exec.Cmd) {
	t.Helper()
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { cmd.Wait(); close(ended) }()
	t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		select {
		case <-ended:
		case <-time.After(30 * time.Second):
			cmd.Process.Kill()
			<-ended
		}
		if t.Failed() {
			t.Logf("the end of the log of %s:\n%s", cmd.Args[0], log.Bytes()[max(0, log.Len()-3000):])
		}
	})
	for deadline := time.Now().Add(time.Minute); ; {
		if _, err := os.Stat(socket); err == nil {
			return
		}
		select {
		case <-ended:
			t.Fatalf("%s ended:\n%s", cmd.Args[0], &log)
		case <-time.After(50 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s does not answer:\n%s", cmd.Args[0], &log)
		}
	}
}

// startBoxd and startDockerd start an engine for the docker in the folder client.
func startBoxd(t testing.TB, name, client string, options ...string) side {
	dir := t.TempDir()
	s := newSide(t, name, dir+"/s", client)
	corebox, err := filepath.Abs("../../../build/corebox")
	if err != nil {
		t.Fatal(err)
	}
	start(t, s.socket, s.command(corebox, append([]string{"boxd", "-H", "unix://" + s.socket, "--data-root", dir + "/root", "--exec-root", dir + "/run"}, options...)...))
	t.Cleanup(func() { s.run("docker ps -aq | xargs -r docker rm -f") })
	return s
}

func startDockerd(t testing.TB, client string, options ...string) side {
	dir, peers := t.TempDir(), peers(t)
	s := newSide(t, "dockerd", dir+"/s", client)
	t.Cleanup(func() { syscall.Unmount(dir+"/run/netns/default", syscall.MNT_DETACH) }) // left after --network host
	t.Cleanup(func() { syscall.Unmount(dir+"/root", syscall.MNT_DETACH) })              // left where / is a bind mount
	path := "PATH=" + filepath.Join(peers, "usr/sbin") + ":" + s.path
	config := fmt.Sprintf("version = 2\nroot = %q\nstate = %q\ndisabled_plugins = [\"io.containerd.grpc.v1.cri\"]\n[grpc]\naddress = %q\n", dir+"/c", dir+"/cs", dir+"/c.sock")
	if err := os.WriteFile(dir+"/containerd.toml", []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	containerd := s.command(filepath.Join(peers, "usr/bin/containerd"), "-c", dir+"/containerd.toml")
	containerd.Env = append(os.Environ(), path)
	start(t, dir+"/c.sock", containerd)
	dockerd := s.command(filepath.Join(peers, "usr/sbin/dockerd"), "-H", "unix://"+s.socket, "--containerd", dir+"/c.sock",
		"--data-root", dir+"/root", "--exec-root", dir+"/run", "--pidfile", dir+"/pid", "--exec-opt", "native.cgroupdriver=cgroupfs", "--userland-proxy=false")
	dockerd.Args = append(dockerd.Args, options...)
	dockerd.Env = append(os.Environ(), path)
	start(t, s.socket, dockerd)
	t.Cleanup(func() { s.run("docker ps -aq | xargs -r docker rm -f") })
	return s
}
