//go:build !client

package helper

import (
	"context"
	"os"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A pipeEnd reads from one pipe, and writes to another.
type pipeEnd struct{ from, to *os.File }

func (p pipeEnd) Read(b []byte) (int, error)  { return p.from.Read(b) }
func (p pipeEnd) Write(b []byte) (int, error) { return p.to.Write(b) }

// Close makes the other end close the pipe that this end reads from.
func (p pipeEnd) Close() error { return p.to.Close() }

func TestOnlyTheVerbOfADeployerRefusesToListSnapshots(t *testing.T) {
	verbs := map[string]func(context.Context, []string) error{}
	addDataVerbs(func(name string, _ cobra.PositionalArgs, run func(context.Context, []string) error) {
		verbs[name] = run
	}, operation.Node{Root: t.TempDir()})
	stdin, stdout := os.Stdin, os.Stdout
	defer func() { os.Stdin, os.Stdout = stdin, stdout }()
	for verb, failure := range map[string]string{project.BackUpVerb: "permission denied", project.TransferVerb: "the request needs one service"} {
		requests, toHelper, err := os.Pipe()
		require.NoError(t, err)
		fromHelper, replies, err := os.Pipe()
		require.NoError(t, err)
		os.Stdin, os.Stdout = requests, replies
		served := make(chan error, 1)
		go func() {
			served <- verbs[verb](t.Context(), []string{"shop"})
			_ = replies.Close() // the client then sees the end
		}()
		client := transfer.NewClient(t.Context(), func(_, _ string) {})
		_, err = client.Open("n1", pipeEnd{fromHelper, toHelper}).Call(transfer.Request{Verb: transfer.List})
		client.Close()
		require.ErrorContains(t, err, failure, verb)
		require.NoError(t, <-served)
	}
}
