package same

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// TestMoby runs dockerd's integration tests on boxd, and compares what passes with
// docs/compat-moby.txt. With -v it shows the output of those that are known to fail.
func TestMoby(t *testing.T) {
	programs, err := filepath.Glob(filepath.Join(peers(t), "../moby/*/test"))
	if err != nil || len(programs) == 0 {
		t.Fatal("there are no suites: scripts/box/peers/moby/build makes them")
	}
	if *peer {
		t.Setenv("DOCKER_API_VERSION", "1.45")
	}
	m := newMobyHost(t)
	list := readList(t, "compat-moby.txt")
	t.Cleanup(func() { list.sum(t) })
	var judging sync.Mutex
	for _, program := range programs {
		suite := filepath.Base(filepath.Dir(program))
		for i, test := range m.tests(t, program) {
			name := suite + "/" + test
			if !list.runs(t, name) {
				continue
			}
			t.Run(fmt.Sprint(suite, i), func(t *testing.T) { // the name would make the paths of sockets too long
				t.Parallel()
				err := m.run(t, program, test)
				if errors.Is(err, errTwoEngines) {
					err = m.run(t, program, test, "--iptables=false")
				}
				judging.Lock()
				defer judging.Unlock()
				list.judge(t, name, err)
			})
		}
	}
}

// A mobyHost is what moby's tests expect of the host that they run on.
type mobyHost struct {
	tools  string // testdata/moby
	path   string // with dockerd, for tests that start their own
	images string // an archive
	lister side   // a suite needs an engine even to list its tests
}

func newMobyHost(t *testing.T) mobyHost {
	t.Helper()
	tools, err := filepath.Abs("testdata/moby")
	if err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	links := map[string]string{"boxd": filepath.Join(peers(t), "../../corebox"), "dockerd": tools + "/dockerd", "registry": peers(t) + "/usr/bin/docker-registry"}
	links["ping"], links["ping6"] = tools+"/ping", tools+"/ping"
	if *peer {
		links["dockerd"] = tools + "/peer/dockerd"
		links["getent"] = "/usr/bin/getent" // for --userns-remap
	}
	for name, target := range links {
		if err := os.Symlink(target, filepath.Join(bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	m := mobyHost{tools: tools, path: bin + ":" + peers(t) + "/usr/bin:" + peers(t) + "/usr/sbin"}
	m.lister = startBoxd(t, "moby", m.path)
	m.images = m.lister.dir + "/images.tar"
	m.lister.must(t, tools+"/images "+m.images)
	return m
}

func (m mobyHost) tests(t *testing.T, program string) (names []string) {
	t.Helper()
	for line := range strings.Lines(m.lister.must(t, program+" -test.list .")) {
		if strings.HasPrefix(line, "Test") {
			names = append(names, strings.TrimSpace(line))
		}
	}
	return names
}

// errTwoEngines is the failure of a test that has started an engine of its own. If both engines
// write firewall rules, each replaces the other's, at moments that vary.
var errTwoEngines = errors.New("two engines have shared the firewall")

// run gives a test an engine and a network namespace of its own, because many change the host's
// interfaces, sysctls and firewall. It returns why the test did not pass.
func (m mobyHost) run(t *testing.T, program, test string, options ...string) error {
	t.Helper()
	var s side
	sweep := m.tools + "/sweep"
	if *peer {
		sweep = m.tools + "/peer/sweep"
		s = startDockerd(t, m.path, "--userland-proxy=true")
	} else {
		s = startBoxd(t, "moby", m.path, options...)
	}
	out, err := s.output(strings.Join([]string{m.tools + "/run", m.images, program, test, sweep}, " "))
	engines, _ := os.ReadDir(s.dir + "/daemons") // mobyResult reports a test that did not start
	if err != nil && len(engines) > 0 && len(options) == 0 && !*peer {
		err = fmt.Errorf("%w: %w", errTwoEngines, err)
	}
	return mobyResult(t, test, out, err)
}

func mobyResult(t *testing.T, test string, out []byte, err error) error {
	t.Helper()
	if !bytes.Contains(out, []byte("=== RUN")) {
		t.Fatalf("%s did not start: %v\n%s", test, err, out)
	}
	if err == nil && bytes.Contains(out, []byte("\n--- SKIP")) {
		err = errors.New("skipped itself")
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, out[:min(20000, len(out))])
	}
	return nil
}

// must returns the output of a command line that has to succeed.
func (s side) must(t *testing.T, line string) string {
	t.Helper()
	out, err := s.output(line)
	if err != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}
