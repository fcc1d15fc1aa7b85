package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"log"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// payloadSize is the target for the delta of a small change.
const payloadSize = 300_000

// A server is an updateserver process.
type server struct {
	dir, url string
	omahaURL string // with the nodes' token
	repo     *release.Repository
	cmd      *exec.Cmd
}

func startServer(dir string) (*server, error) {
	s := &server{dir: dir, repo: &release.Repository{Dir: dir + "/repository", Keys: release.NewKeys(dir+"/keys", rand.Text())}}
	self, err := os.Executable()
	var allowed unix.CPUSet
	if err := cmp.Or(err, unix.SchedGetaffinity(0, &allowed), s.repo.Init(release.InitOptions{})); err != nil {
		return nil, err
	}
	core := 0
	for !allowed.IsSet(core) {
		core++
	}
	s.cmd = exec.Command("taskset", "-c", strconv.Itoa(core), self, "updateserver", "--repo", s.repo.Dir, "--state", dir+"/state", "--listen", "127.0.0.1:0")
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	output, err := s.cmd.StderrPipe()
	if err := cmp.Or(err, s.cmd.Start()); err != nil {
		return nil, err
	}
	line, _ := bufio.NewReader(output).ReadString('\n')
	if s.url = regexp.MustCompile(`http://[\d.:]+`).FindString(line); s.url == "" {
		return nil, fmt.Errorf("cannot start updateserver: %s (%v)", line, s.stop())
	}
	token, err := release.ReadSecret(dir + "/state/node-token")
	if err != nil {
		return nil, fmt.Errorf("%w (%v)", err, s.stop())
	}
	s.omahaURL = strings.Replace(s.url, "//", "//node:"+token+"@", 1) + "/v1/update"
	return s, nil
}

func (s *server) stop() error { return cmp.Or(s.cmd.Process.Signal(syscall.SIGTERM), s.cmd.Wait()) }

// publish adds a release, and returns the new metadata files.
func (s *server) publish() ([]string, error) {
	list := func() []string {
		names, _ := fs.Glob(os.DirFS(s.repo.Dir), "*/*.json") // fails only for a bad pattern
		return names
	}
	before, content := list(), make([]byte, payloadSize)
	_, _ = rand.Read(content)
	slot := payloadtest.Slot(outsideTest{dir: s.dir}, newVersion, content)
	_, err := s.repo.Add(context.Background(), slot, release.AddOptions{Schedule: release.Schedule{Channels: []string{"stable"}}})
	return slices.DeleteFunc(list(), func(name string) bool { return slices.Contains(before, name) }), err
}

// outsideTest is as much of a test as payloadtest uses.
type outsideTest struct {
	testing.TB
	dir string
}

func (outsideTest) Helper()           {}
func (outsideTest) Fatal(args ...any) { log.Fatal(args...) }
func (t outsideTest) TempDir() string { return t.dir }

func (s *server) metrics() (map[string]float64, error) {
	token, errToken := release.ReadSecret(s.dir + "/state/admin-token")
	request, err := http.NewRequest(http.MethodGet, s.url+"/metrics", nil)
	if err := cmp.Or(errToken, err); err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	values, lines := map[string]float64{}, bufio.NewScanner(response.Body)
	for lines.Scan() {
		name, text, _ := strings.Cut(lines.Text(), " ")
		if value, err := strconv.ParseFloat(text, 64); err == nil {
			values[name] = value
		}
	}
	return values, cmp.Or(lines.Err(), response.Body.Close())
}
