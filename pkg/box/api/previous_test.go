//go:build full

package api

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// TestReleasedDatabases lets the boxd of the previous release and this engine take turns with one data
// directory, as in an update, a rollback and another update.
func TestReleasedDatabases(t *testing.T) {
	s := &storedEngine{t: t, config: enginetest.Config(t)}
	build := exec.Command("../../../scripts/released", "binary", version.Previous)
	build.Stderr = t.Output()
	dir, err := build.Output()
	s.check(err)
	binary := filepath.Join(strings.TrimSpace(string(dir)), "corebox")

	s.released(binary, "network create back")
	s.engine = enginetest.Open(t, s.config)
	enginetest.Load(t, s.engine)
	s.call("POST /containers/create?name=new", `{"Image":"busybox","Cmd":["/bin/busybox","echo","intact"],"HostConfig":{"NetworkMode":"back"}}`, 201, "")
	s.check(s.engine.Close())

	if got := s.released(binary, "create --name old busybox true", "tag busybox tagged", "start --attach new"); got != "intact\n" {
		t.Errorf("after the rollback the container printed %q", got)
	}
	s.engine = enginetest.Open(t, s.config)
	s.call("GET /info", "", 200, `"Warnings":null`)
	s.call("GET /images/tagged/json", "", 200, "")
	for _, path := range []string{"/containers/old", "/containers/new", "/networks/back"} {
		s.call("DELETE "+path, "", 204, "")
	}
	s.check(s.engine.Close())
}

// released runs commands of box against the released boxd, and returns the last output.
func (s *storedEngine) released(binary string, commands ...string) string {
	host := "unix://" + filepath.Join(s.config.Run, "sock")
	daemon := exec.Command(binary, "boxd", "--host", host, "--data-root", s.config.Root, "--exec-root", s.config.Run)
	daemon.Stderr = s.t.Output()
	s.check(daemon.Start())
	defer func() { s.check(errors.Join(daemon.Process.Signal(syscall.SIGTERM), daemon.Wait())) }()
	box := func(command string) ([]byte, error) {
		return exec.Command(binary, append([]string{"box", "-H", host}, strings.Fields(command)...)...).CombinedOutput()
	}
	output, err := box("ps")
	for poll, deadline := time.Tick(50*time.Millisecond), time.Now().Add(time.Minute); err != nil && (<-poll).Before(deadline); {
		output, err = box("ps")
	}
	for _, command := range commands {
		if output, err = box(command); err != nil {
			s.t.Fatalf("box %s: %v\n%s", command, err, output)
		}
	}
	return string(output)
}
