//go:build full

package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/network"
	"github.com/corebox-os/corebox/pkg/cluster/clustertest"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

// A tutorial is the host on which a reader types docs/tutorial.md.
type tutorial struct {
	*soak
	home      string // also the clone
	trustRoot string // the file that the image was built with
	guests    []*guest
}

// A guest is a node that `corebox vm up` made.
type guest struct {
	*node
	units  *quadlets
	holder *exec.Cmd // a process in its network namespace, for nsenter
	joined bool
}

// TestTutorial types the whole page into one shell. testdata/tutorial.sh passes `make` and
// `corebox vm` on to the test; every other command is real, and so are the nodes' daemons.
func TestTutorial(t *testing.T) {
	s := &tutorial{soak: &soak{t: t, cluster: clustertest.New(t), updater: "gated-updated"}, home: t.TempDir()}
	s.useNodeResolver()
	defer s.destroy() // before the nodes lose their namespaces
	output := s.typeIn(s.script())

	want := []string{
		`node3 +10\.77\.0\.3`, `/greeting\nhello`, `db +node1 .*6379/tcp`, `visitor 1\.`, `visitor 2\.`,
		`1\.1\.0 .*completed\b`, `1\.1\.0 .*completed\b`, `1\.1\.0 .*completed\b`, `visitor 3\.`,
		`node1 is in the cluster`, `/greeting\nhello`, `visitor 4\.`,
	}
	for _, pattern := range want {
		at := regexp.MustCompile(pattern).FindStringIndex(output)
		if at == nil {
			t.Fatalf("the page promises %q at this point of the output:\n%s", pattern, output)
		}
		output = output[at[1]:]
	}
}

// useNodeResolver gives all nodes the resolv.conf that noded would. TestMain has a mount namespace.
func (s *tutorial) useNodeResolver() {
	file := filepath.Join(s.home, "resolv.conf")
	s.check(os.WriteFile(file, []byte("nameserver "+network.NodeResolver+"\n"), 0o644))
	s.check(unix.Mount(file, "/etc/resolv.conf", "", unix.MS_BIND, ""))
	s.t.Cleanup(func() { s.check(unix.Unmount("/etc/resolv.conf", unix.MNT_DETACH)) })
}

// script returns the page's commands, and in their places commands that save its configs.
func (s *tutorial) script() string {
	script, err := os.ReadFile("testdata/tutorial.sh")
	s.check(err)
	page, err := os.ReadFile("../../../docs/tutorial.md")
	s.check(err)
	blocks := regexp.MustCompile("(?ms)(?:as `([\\w.]+)`:\n\n)?^```\\w*\n(.*?)^```")
	for _, block := range blocks.FindAllStringSubmatch(string(page), -1) {
		file, text := block[1], block[2]
		if file != "" {
			text = fmt.Sprintf("cat >%s <<'END OF FILE'\n%sEND OF FILE\nnodectl config check --strict %[1]s\n", file, text)
		}
		script = append(script, text...)
	}
	return string(script)
}

// typeIn runs a script and returns its output. Meanwhile it serves the script's requests, and
// reboots the nodes that ask for it.
func (s *tutorial) typeIn(script string) string {
	requests, requester, err := os.Pipe()
	s.check(err)
	waiter, replies, err := os.Pipe()
	s.check(err)
	log, err := os.Create(filepath.Join(s.home, "output"))
	s.check(err)
	shell := exec.CommandContext(s.t.Context(), "bash", "-c", script)
	shell.Dir, shell.Env = s.home, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.home}
	shell.Stdout, shell.Stderr, shell.ExtraFiles = log, log, []*os.File{requester, waiter}
	s.check(shell.Start())
	output := func() string {
		text, _ := os.ReadFile(log.Name()) // an empty output fails the test
		return string(text)
	}
	s.t.Cleanup(func() {
		s.t.Log(output())
		s.check(errors.Join(requests.Close(), requester.Close(), waiter.Close(), replies.Close(), log.Close()))
	})

	asked, exited := make(chan string, 1), make(chan error, 1)
	go func() { exited <- shell.Wait() }()
	go func() {
		for lines := bufio.NewScanner(requests); lines.Scan(); {
			asked <- lines.Text()
		}
	}()
	for deadline := time.After(30 * time.Minute); ; {
		select {
		case request := <-asked:
			s.serve(strings.Fields(request))
			_, err := replies.WriteString("done\n")
			s.check(err)
		case <-time.After(time.Second):
			s.rebootThoseThatAsk()
		case <-deadline:
			s.t.Fatal("the tutorial does not end")
		case err := <-exited:
			s.check(err)
			return output()
		}
	}
}

func (s *tutorial) serve(request []string) {
	switch request[0] {
	case "image":
		s.trustRoot = request[2]
		s.check(disktest.MakeSlot(filepath.Join(s.home, "build/slot"), request[1]))
	case "up":
		count := 1
		if at := slices.Index(request, "--nodes"); at >= 0 {
			count, _ = strconv.Atoi(request[at+1]) // 0 fails at the next command
		}
		s.up(count)
	case "destroy":
		s.destroy()
	default:
		s.t.Fatalf("the test cannot imitate `corebox vm %s`", request[0])
	}
}

// up joins the nodes with the commands of pkg/vm.
func (s *tutorial) up(count int) {
	for len(s.guests) < count {
		s.create(len(s.guests) + 1)
	}
	first := s.guests[0]
	for _, g := range s.guests {
		switch {
		case g.joined, count == 1:
			continue
		case g == first:
			g.MustRun("nodectl", "init", "--timeout", "10m", "--subnet", clustertest.Subnet)
		default:
			g.MustRun("nodectl", "join", "--timeout", "10m", "--subnet", clustertest.Subnet, first.MustRun("nodectl", "ticket"))
		}
		g.joined = true
	}
}

// images stands in for Docker Hub. Debian's redis-check-rdb is redis-server under another name.
const images = `mkdir -p image/bin image/tmp
cp /bin/busybox image/bin
for tool in sh cat grep httpd nc printf tr; do ln -s busybox image/bin/$tool; done
tar -C image -c . | box import - docker.io/library/busybox:stable
cp /usr/bin/redis-check-rdb image/bin/redis-server
cp -L --parents $(ldd /usr/bin/redis-check-rdb | grep -o '/[^ ]*') image
tar -C image -c . | box import - docker.io/library/redis:7-alpine`

// create boots a new node from the latest image. It has the name and the address of any predecessor.
func (s *tutorial) create(number int) {
	n, name := &node{Node: s.cluster.Add()}, fmt.Sprint("node", number)
	g := &guest{node: n, units: &quadlets{n: n, states: map[string]string{}}}
	n.SetAddress(clustertest.Address(number))
	n.WriteFile("/proc/sys/kernel/hostname", name+"\n")
	n.Env = []string{"DOCKER_HOST=unix://" + n.Root.Path("/run/docker.sock")}
	n.Systemctl = g.units.systemctl
	for program, text := range map[string]string{"/usr/bin/systemctl": "#!/bin/sh\nexec systemctl \"$@\"\n", "/usr/bin/systemd-run": "#!/bin/sh\n"} {
		n.WriteFile(program, text)
		s.check(os.Chmod(n.Root.Path(program), 0o755))
	}
	s.serveRepository(n)
	s.check(disktest.MakeImage(n.Root.Path(diskImage), filepath.Join(s.home, "build/slot")))
	s.powerOn(g)
	s.bless(n)
	g.holder = s.spawn(n, "sleep", "infinity")
	s.guests = append(s.guests, g)
	n.MustRun("sh", "-ec", images)

	dir := filepath.Join(s.home, "tutorial/vm")
	s.check(os.MkdirAll(dir, 0o755))
	s.check(os.WriteFile(filepath.Join(dir, name), fmt.Appendln(nil, g.holder.Process.Pid, n.Root), 0o644))
}

func (s *tutorial) serveRepository(n *node) {
	var listener net.Listener
	s.check(n.Do(func() (err error) {
		listener, err = net.Listen("tcp", "127.0.0.1:8080")
		return err
	}))
	server := &http.Server{Handler: http.FileServer(http.Dir(filepath.Join(s.home, "tutorial/repository")))}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	s.t.Cleanup(func() { s.check(server.Close()) })
	n.WriteFile("/etc/corebox/update.conf", "REPOSITORY=http://127.0.0.1:8080\n")
	s.check(os.Symlink(s.trustRoot, n.Root.Path("/etc/corebox/update-root.json")))
}

func (s *tutorial) powerOn(g *guest) {
	var err error
	g.running, err = disktest.Boot(g.Root.Path(diskImage))
	s.check(err)
	g.PowerOn()
	s.startEngine(g.node)
	g.updater = s.spawn(g.node, s.updater, g.running)
	g.units.all("start")
}

func (s *tutorial) shutDown(g *guest) {
	halt(g.updater, syscall.SIGTERM)
	g.StopUnit("noded", syscall.SIGTERM)
	g.units.all("stop")
	halt(g.boxd, syscall.SIGTERM)
	g.StopUnit("kvd", syscall.SIGTERM)
}

func (s *tutorial) rebootThoseThatAsk() {
	for _, g := range s.guests {
		if _, err := os.Stat(g.Root.Path(rebootRequest)); err != nil {
			continue
		}
		s.shutDown(g)
		s.powerOn(g)
		g.WriteFile("/run/corebox/trial", g.running)
		g.MustRun("gate")
		s.bless(g.node)
	}
}

func (s *tutorial) destroy() {
	for _, g := range s.guests {
		g.Partition()
		g.PowerOff()
		s.shutDown(g)
		halt(g.holder, syscall.SIGKILL)
		if err := errors.Join(g.units.errors...); err != nil {
			s.t.Errorf("units of %s failed: %v", g.Name, err)
		}
		if s.t.Failed() {
			s.t.Logf("updated on %s:\n%s", g.Name, g.Log(s.updater))
		}
	}
	s.guests = nil
}
