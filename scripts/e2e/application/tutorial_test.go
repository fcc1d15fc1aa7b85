//go:build full

package application

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// A tutorial is the host on which a reader types docs/tutorial.md.
type tutorial struct {
	*site
	home string // also the clone
}

// TestTutorial types the whole page into one shell. testdata/tutorial.sh passes `make` and
// `corebox vm` on to the test; every other command is real.
func TestTutorial(t *testing.T) {
	s := &tutorial{site: newSite(lab.New(t)), home: t.TempDir()}
	s.push("busybox:stable", s.layer(nil), v1.Config{})
	// Debian's redis-check-rdb is redis-server under another name.
	s.push("redis:7-alpine", s.layer(map[string]string{"redis-server": "/usr/bin/redis-check-rdb"}, "/usr/bin/redis-check-rdb"), v1.Config{WorkingDir: "/data"})
	s.pushRestic()
	s.Check(os.Symlink(s.home+"/tutorial/repository", s.Dir+"/www/tutorial"))
	s.Step("type the page", func() {
		output := s.typeIn(s.script())
		for _, pattern := range []string{
			`node3 +10\.77\.0\.13`, `shop-db +node1 .*6379/tcp`, `shop-web +node3`, `shop-worker +node1 +active`, `shop-web-1`, `appendonly`, `visitor 1\.`, `visitor 2\.`,
			`The deploy failed`, `visitor 3\.`, `node1 is drained`, `shop-worker +node2 +active`, `shop-worker +node3 +active`, `copied the rest`,
			`1\.1\.0 .*completed\b`, `1\.1\.0 .*completed\b`, `1\.1\.0 .*completed\b`, `visitor 4\.`, `backed up db`, `visitor 5\.`,
		} {
			at := regexp.MustCompile(pattern).FindStringIndex(output)
			if at == nil {
				s.T.Fatalf("the page promises %q at this point of the output:\n%s", pattern, output)
			}
			output = output[at[1]:]
		}
	})
}

// script returns the page's commands, and in their places commands that save its files.
func (s *tutorial) script() string {
	script := s.Read("testdata/tutorial.sh")
	blocks := regexp.MustCompile("(?ms)(?:as `([\\w./-]+)`:\n\n)?^```\\w*\n(.*?)^```")
	for _, block := range blocks.FindAllStringSubmatch(s.Read(s.Source+"/docs/tutorial.md"), -1) {
		file, text := block[1], block[2]
		if file != "" {
			text = fmt.Sprintf("cat >%s <<'END OF FILE'\n%sEND OF FILE\n", file, text)
		}
		script += text
	}
	return script
}

// typeIn runs a script and returns its output. Meanwhile it serves the script's requests.
func (s *tutorial) typeIn(script string) string {
	requests, requester, err := os.Pipe()
	s.Check(err)
	waiter, replies, err := os.Pipe()
	s.Check(err)
	log, err := os.Create(filepath.Join(s.home, "output"))
	s.Check(err)
	shell := exec.CommandContext(s.T.Context(), "bash", "-c", script)
	shell.Dir, shell.Env = s.home, []string{"PATH=" + s.Source + "/build:" + os.Getenv("PATH"), "HOME=" + s.home}
	shell.Stdout, shell.Stderr, shell.ExtraFiles = log, log, []*os.File{requester, waiter}
	s.Check(shell.Start())
	defer func() {
		s.T.Log(s.Read(log.Name()))
		s.Check(errors.Join(requests.Close(), requester.Close(), waiter.Close(), replies.Close(), log.Close()))
	}()

	asked, exited := make(chan string, 1), make(chan error, 1)
	go func() { exited <- shell.Wait() }()
	go func() {
		for lines := bufio.NewScanner(requests); lines.Scan(); {
			asked <- lines.Text()
		}
	}()
	for {
		s.Await("the tutorial goes on", func() error {
			s.notePids()
			if len(asked)+len(exited) == 0 {
				return errors.New("it is still at the same commands")
			}
			return nil
		})
		if len(exited) > 0 {
			s.Check(<-exited)
			return s.Read(log.Name())
		}
		s.serve(strings.Fields(<-asked))
		s.notePids()
		_, err := replies.WriteString("done\n")
		s.Check(err)
	}
}

// notePids tells the script's `corebox vm ssh` where the nodes are.
func (s *tutorial) notePids() {
	for _, n := range s.Nodes {
		file := filepath.Join(s.home, "tutorial/vm", n.Name)
		s.Write(file+".new", fmt.Sprintln(n.Pid()))
		s.Check(os.Rename(file+".new", file))
	}
}

func (s *tutorial) serve(request []string) {
	switch request[0] {
	case "image":
		s.Slot, s.TrustRoot = filepath.Join(s.home, "build/slot"), request[2]
		s.Check(disktest.MakeSlot(s.Slot, request[1]))
	case "up":
		count := max(len(s.Nodes), 1)
		if at := slices.Index(request, "--nodes"); at >= 0 {
			count, _ = strconv.Atoi(request[at+1]) // 0 fails at the next command
		}
		s.up(count)
	case "down":
		s.Nodes[slices.IndexFunc(s.Nodes, func(n *lab.Node) bool { return n.Name == request[1] })].ShutDown()
	case "destroy":
		for _, n := range s.Nodes {
			n.CutPower()
		}
		s.Nodes = nil
	default:
		s.T.Fatalf("the test cannot imitate `corebox vm %s`", request[0])
	}
}

// up joins the nodes with the commands of pkg/vm.
func (s *tutorial) up(count int) {
	for len(s.Nodes) < count {
		s.Write(s.addNode().Dir+"/etc/corebox/update.conf", "REPOSITORY=http://"+lab.Gateway+"/tutorial\n")
	}
	s.Boot()
	for i, n := range s.Nodes {
		_, err := os.Stat(n.Dir + "/var/lib/corebox/cluster/state.json")
		switch {
		case err == nil:
		case i == 0:
			n.Run("nodectl init")
		default:
			n.Run("nodectl join " + s.Nodes[0].Run("nodectl ticket 2>/dev/null"))
		}
	}
}
