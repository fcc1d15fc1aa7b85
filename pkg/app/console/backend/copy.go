package backend

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// CopyVerb is the helper's verb for StartCopy. Its standard streams have the archive, and reportsFD has a Verdict for each note or failure.
const CopyVerb = "copy"

const reportsFD = 3

// A Copy is one use of `appctl cp`.
type Copy struct {
	Group, Service string
	console.Copy
}

// A copier is the helper of a Copy.
type copier struct {
	io.WriteCloser // its input
	cmd            *exec.Cmd
	output         io.ReadCloser
	reports        *os.File
	stop           func()
}

// StartCopy starts the helper. When ctx ends, that gives up, unless it has begun to write into the service.
func StartCopy(ctx context.Context, root string, request Copy, log io.Writer) (_ console.Process, err error) {
	text, _ := json.Marshal(request) // no field can fail
	reports, theirs, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = theirs.Close() }() // the helper has its own
	ctx, stop := context.WithCancel(ctx)
	c := &copier{cmd: helpercall.HelperOnNode(ctx, root, log, CopyVerb, string(text)), reports: reports, stop: stop}
	c.cmd.ExtraFiles = []*os.File{theirs}
	c.cmd.Cancel = func() error { return errors.Join(c.cmd.Process.Signal(syscall.SIGTERM), c.Close(), c.output.Close()) }
	c.WriteCloser, err = c.cmd.StdinPipe()
	if err == nil {
		c.output, err = c.cmd.StdoutPipe()
	}
	if err == nil {
		err = c.cmd.Start()
	}
	if err != nil {
		stop()
		return nil, errors.Join(err, reports.Close())
	}
	return c, nil
}

func (c *copier) CloseWrite() error   { return c.Close() }
func (c *copier) Resize(console.Size) {}

func (c *copier) Wait(_ context.Context, stdout, stderr io.Writer) (status int, err error) {
	defer c.stop()
	failure := make(chan error, 1)
	go func() { failure <- c.relayReports(stderr) }()
	_, uncopied := io.Copy(stdout, c.output)
	if uncopied != nil {
		c.stop()
	}
	exit := c.cmd.Wait()
	return 0, cmp.Or(<-failure, uncopied, exit)
}

// relayReports writes the notes, and returns the failure.
func (c *copier) relayReports(notes io.Writer) (failure error) {
	defer func() { _ = c.reports.Close() }() // it was only read
	for reports := json.NewDecoder(c.reports); ; {
		var v project.Verdict
		if reports.Decode(&v) != nil { // the exit status tells of a crash
			return failure
		}
		for _, note := range v.Notes {
			_, _ = io.WriteString(notes, note+"\n") // the client may have left
		}
		if v.Problem != "" {
			failure = v.Err()
		}
	}
}

// ServeCopy is the helper's side of StartCopy. It takes the helper's argument.
func ServeCopy(ctx context.Context, argument string, run func(context.Context, Copy, io.Reader, io.Writer, func(string, ...any)) error) error {
	var request Copy
	if err := json.Unmarshal([]byte(argument), &request); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // it has to clean up when the client has gone
	out := os.Stdout
	os.Stdout = os.Stderr
	reports := os.NewFile(reportsFD, "reports")
	notef := func(format string, args ...any) {
		_ = json.NewEncoder(reports).Encode(project.Verdict{Notes: []string{fmt.Sprintf(format, args...)}}) // noded may have gone
	}
	if err := run(ctx, request, os.Stdin, out, notef); err != nil {
		return json.NewEncoder(reports).Encode(project.Verdict{Problem: err.Error(), Cause: errcode.CauseOf(err)})
	}
	return nil
}
