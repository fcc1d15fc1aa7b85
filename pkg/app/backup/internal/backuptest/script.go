package backuptest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
)

// A Result is how a run of restic ends.
type Result struct {
	Stdout, Stderr string
	Code           int64
}

// A Script is an engine whose containers end as a function says.
type Script struct {
	*Recorder
	Commands []string
	respond  func(command, hostname string) Result
	last     Result
}

// NewScripted returns the repository of an exclusive operation, whose runs of restic end as a function says.
func NewScripted(t *testing.T, respond func(command, hostname string) Result) (*repository.Repository, *Script) {
	r, e, _ := NewRepository(t)
	s := &Script{Recorder: e.Recorder, respond: respond}
	r.Op.Node.Docker = SilentCli{Boxd: s}
	unlock, err := r.Op.BeginAt(t.Context(), t.TempDir()+"/lock")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(unlock)
	r.IdentifyAs(r.Owner, "n1")
	return r, s
}

// Verbs returns the first word of each command.
func (s *Script) Verbs() string {
	var verbs []string
	for _, command := range s.Commands {
		verbs = append(verbs, strings.Fields(command)[0])
	}
	return strings.Join(verbs, " ")
}

func (s *Script) ContainerCreate(_ context.Context, o client.ContainerCreateOptions) (client.ContainerCreateResult, error) {
	command := strings.Join(o.Config.Cmd, " ")
	s.Commands, s.last = append(s.Commands, command), s.respond(command, o.Config.Hostname)
	return client.ContainerCreateResult{ID: "restic"}, nil
}

// ContainerAttach has the standard output first, whatever restic has written first.
func (s *Script) ContainerAttach(context.Context, string, client.ContainerAttachOptions) (client.ContainerAttachResult, error) {
	var frames []byte
	for stream, text := range []string{s.last.Stdout + "\n", s.last.Stderr + "\n"} {
		frames = binary.BigEndian.AppendUint32(append(frames, byte(1+stream), 0, 0, 0), uint32(len(text)))
		frames = append(frames, text...)
	}
	conn, _ := net.Pipe()
	return client.ContainerAttachResult{HijackedResponse: client.HijackedResponse{Conn: conn, Reader: bufio.NewReader(bytes.NewReader(frames))}}, nil
}

func (*Script) ContainerStart(context.Context, string, client.ContainerStartOptions) (client.ContainerStartResult, error) {
	return client.ContainerStartResult{}, nil
}

func (s *Script) ContainerWait(context.Context, string, client.ContainerWaitOptions) client.ContainerWaitResult {
	exit := make(chan container.WaitResponse, 1)
	exit <- container.WaitResponse{StatusCode: s.last.Code}
	return client.ContainerWaitResult{Result: exit}
}
