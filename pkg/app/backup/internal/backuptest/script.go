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
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Result is how a run of restic ends.
type Result struct {
	Stdout, Stderr string
	Code           int64
}

// A player is an engine whose last container ends with some output and an exit code.
type player struct {
	*Recorder
	Commands []string
	output   []byte // with the headers of its streams
	code     int64
}

func (p *player) begin(command string) {
	p.Commands, p.output, p.code = append(p.Commands, command), nil, 0
}

func (p *player) print(stream byte, text []byte) {
	p.output = binary.BigEndian.AppendUint32(append(p.output, stream, 0, 0, 0), uint32(len(text)))
	p.output = append(p.output, text...)
}

// A Script is an engine whose containers end as a function says.
type Script struct {
	player
	respond func(command, hostname string) Result
}

// NewScripted returns the repository of an exclusive operation, whose runs of restic end as a function says.
func NewScripted(t *testing.T, respond func(command, hostname string) Result) (*repository.Repository, *Script) {
	r, e, _ := NewRepository(t)
	s := &Script{player: player{Recorder: e.Recorder}, respond: respond}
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
	verbs := lists.Map(s.Commands, func(command string) string { return strings.Fields(command)[0] })
	return strings.Join(verbs, " ")
}

func (s *Script) ContainerCreate(_ context.Context, o client.ContainerCreateOptions) (client.ContainerCreateResult, error) {
	command := strings.Join(o.Config.Cmd, " ")
	result := s.respond(command, o.Config.Hostname)
	s.begin(command)
	s.print(1, []byte(result.Stdout+"\n")) // first, whatever restic has written first
	s.print(2, []byte(result.Stderr+"\n"))
	s.code = result.Code
	return client.ContainerCreateResult{ID: "restic"}, nil
}

func (p *player) ContainerAttach(context.Context, string, client.ContainerAttachOptions) (client.ContainerAttachResult, error) {
	conn, _ := net.Pipe()
	return client.ContainerAttachResult{HijackedResponse: client.HijackedResponse{Conn: conn, Reader: bufio.NewReader(bytes.NewReader(p.output))}}, nil
}

func (*player) ContainerStart(context.Context, string, client.ContainerStartOptions) (client.ContainerStartResult, error) {
	return client.ContainerStartResult{}, nil
}

func (p *player) ContainerWait(context.Context, string, client.ContainerWaitOptions) client.ContainerWaitResult {
	exit := make(chan container.WaitResponse, 1)
	exit <- container.WaitResponse{StatusCode: p.code}
	return client.ContainerWaitResult{Result: exit}
}
