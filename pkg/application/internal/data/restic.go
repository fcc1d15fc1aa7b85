package data

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// The paths in a snapshot.
const (
	filesInSnapshot = "/backup/" // + stagedName
	dumpInSnapshot  = "/dump"
)

// operationLabel has the group on the containers that end with an operation.
const operationLabel = project.GroupLabel + ".operation"

// A repository is that of one service. Its snapshots have the group as their host, and the service as their tag.
type repository struct {
	*operation
	*project.Backup
	service project.Service
}

func (o *operation) repositoryOf(s project.Service) (repository, error) {
	r := repository{o, s.Tasks().Backup, s}
	if r.Backup == nil {
		return r, fmt.Errorf("service %s has no backup on this node", s.Name)
	}
	return r, os.MkdirAll(o.local.Path("restic"), 0o700)
}

func bind(source, target string, readOnly bool) mount.Mount {
	return mount.Mount{Type: mount.TypeBind, Source: source, Target: target, ReadOnly: readOnly}
}

// exitIncomplete is restic's exit code when it has saved a snapshot without some files.
const exitIncomplete = 3

// A resticExit is a run of restic that has failed.
type resticExit struct {
	verb, output string
	code         int
}

func (e resticExit) Error() string {
	return fmt.Sprintf("restic %s has exited with code %d: %s", e.verb, e.code, e.output)
}

func (r repository) container(mounts []mount.Mount, args []string) client.ContainerCreateOptions {
	environment := []string{"RESTIC_REPOSITORY=" + r.Repository, "RESTIC_CACHE_DIR=/cache", "RESTIC_PROGRESS_FPS=0.1"}
	for name, value := range r.Environment {
		environment = append(environment, name+"="+value)
	}
	mounts = append(mounts, bind(r.local.Path("restic"), "/cache", false))
	if strings.HasPrefix(r.Repository, "/") {
		mounts, environment[0] = append(mounts, bind(r.Repository, "/repository", false)), "RESTIC_REPOSITORY=/repository"
	}
	config := &container.Config{
		Image: r.service.Images[len(r.service.Images)-1].Pinned, Entrypoint: []string{"restic"}, Cmd: args, Env: environment, User: "0:0",
		StopSignal: "SIGINT", // at which it unlocks the repository
	}
	if r.isExclusive() {
		config.Labels = map[string]string{operationLabel: r.local.Group}
	}
	return client.ContainerCreateOptions{Config: config, HostConfig: &container.HostConfig{NetworkMode: "host", Mounts: mounts, LogConfig: container.LogConfig{Type: "none"}}}
}

// restic runs it in a container. Without stdout, the operator gets its output.
func (r repository) restic(ctx context.Context, stdout io.Writer, mounts []mount.Mount, args ...string) error {
	created, err := r.Docker.Client().ContainerCreate(ctx, r.container(mounts, args))
	if err != nil {
		return fmt.Errorf("cannot start restic: %w", err)
	}
	defer r.discard(ctx, created.ID)
	if stdout == nil {
		stdout = &lines{each: func(line string) { r.notef("%s", line) }}
	}
	var last []string
	stderr := &lines{each: func(line string) { last = append(last[max(0, len(last)-2):], line) }}
	code, err := r.attend(ctx, created.ID, stdout, stderr)
	if err != nil {
		return fmt.Errorf("cannot run restic: %w", err)
	}
	if code != 0 {
		return resticExit{args[0], strings.Join(last, " "), code}
	}
	return nil
}

// attend starts a container, and copies its output until it exits or ctx ends.
func (n Node) attend(ctx context.Context, id string, stdout, stderr io.Writer) (code int, err error) {
	engine := n.Docker.Client()
	attached, err := engine.ContainerAttach(ctx, id, client.ContainerAttachOptions{Stream: true, Stdout: true, Stderr: true})
	if err != nil {
		return 0, err
	}
	defer attached.Close()
	defer context.AfterFunc(ctx, attached.Close)()
	if _, err := engine.ContainerStart(ctx, id, client.ContainerStartOptions{}); err != nil {
		return 0, err
	}
	_, _ = stdcopy.StdCopy(stdout, stderr, attached.Reader) // the exit code counts
	exit := engine.ContainerWait(ctx, id, client.ContainerWaitOptions{Condition: container.WaitConditionNotRunning})
	select {
	case result := <-exit.Result:
		return int(result.StatusCode), nil
	case err := <-exit.Error:
		return 0, err
	}
}

// discard stops and removes a container with its anonymous volumes. The next operation or run tries again.
func (n Node) discard(ctx context.Context, id string) {
	ctx = context.WithoutCancel(ctx)
	_, _ = n.Docker.Client().ContainerStop(ctx, id, client.ContainerStopOptions{})
	_, _ = n.Docker.Client().ContainerRemove(ctx, id, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
}

// lines passes on the lines that have text, shortened.
type lines struct {
	each func(string)
	rest []byte
}

func (l *lines) Write(p []byte) (int, error) {
	const longest = 300
	for _, b := range p {
		if b != '\n' {
			l.rest = append(l.rest, b)[:min(len(l.rest)+1, longest)]
			continue
		}
		if line := bytes.TrimSpace(l.rest); len(line) > 0 {
			l.each(string(line))
		}
		l.rest = l.rest[:0]
	}
	return len(p), nil
}

// decode runs a command that only reads. It takes no lock, so that one of a dead node is not in the way.
func decode[T []transfer.Snapshot | snapshotSize](ctx context.Context, r repository, args ...string) (value T, err error) {
	var output bytes.Buffer
	if err := r.restic(ctx, &output, nil, append(args, "--json", "--quiet", "--no-lock")...); err != nil {
		return value, err
	}
	if err := json.Unmarshal(output.Bytes(), &value); err != nil {
		return value, fmt.Errorf("cannot read the output of restic %s: %w", args[0], err)
	}
	return value, nil
}

type snapshotSize struct {
	Bytes int64 `json:"total_size"`
}

// snapshots returns the oldest first, also those from when the group or the service had another name.
func (r repository) snapshots(ctx context.Context) ([]transfer.Snapshot, error) {
	all, err := decode[[]transfer.Snapshot](ctx, r, "snapshots")
	slices.SortFunc(all, func(a, b transfer.Snapshot) int { return a.Time.Compare(b.Time) })
	return all, err
}

// An execution is one of a service's own commands.
type execution struct {
	name   string // its key
	words  []string
	stdin  io.Reader
	stdout io.Writer
}

// exec keeps the command's messages out of its error, which everybody may read.
func (o *operation) exec(ctx context.Context, id string, c execution) error {
	engine := o.Docker.Client()
	created, err := engine.ExecCreate(ctx, id, client.ExecCreateOptions{Cmd: c.words, AttachStdin: c.stdin != nil, AttachStdout: true, AttachStderr: true})
	if err != nil {
		return fmt.Errorf("cannot run the %s command: %w", c.name, err)
	}
	attached, err := engine.ExecAttach(ctx, created.ID, client.ExecAttachOptions{})
	if err != nil {
		return fmt.Errorf("cannot run the %s command: %w", c.name, err)
	}
	defer attached.Close()
	defer context.AfterFunc(ctx, attached.Close)()
	fed := make(chan error, 1)
	go func() { fed <- feed(attached.HijackedResponse, c.stdin) }()
	const mostLines = 50
	count := 0
	_, err = stdcopy.StdCopy(c.stdout, &lines{each: func(line string) {
		if count++; count <= mostLines {
			o.notef("%s: %s", c.name, line)
		}
	}}, attached.Reader)
	attached.Close()
	unread := <-fed
	if err != nil {
		return fmt.Errorf("cannot copy the output of the %s command: %w", c.name, err)
	}
	state, err := engine.ExecInspect(ctx, created.ID, client.ExecInspectOptions{})
	switch {
	case err != nil:
		return fmt.Errorf("cannot tell how the %s command has ended: %w", c.name, err)
	case state.Running:
		return fmt.Errorf("the output of the %s command has ended before it did", c.name)
	case state.ExitCode != 0:
		return fmt.Errorf("the %s command has exited with code %d", c.name, state.ExitCode)
	case unread != nil:
		return fmt.Errorf("the %s command has not read all its input: %w", c.name, unread)
	}
	return nil
}

func feed(to client.HijackedResponse, stdin io.Reader) error {
	if stdin == nil {
		return nil
	}
	_, err := io.Copy(to.Conn, stdin)
	_ = to.CloseWrite() // the command may have exited
	return err
}
