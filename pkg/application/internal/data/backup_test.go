package data

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"net"
	"path/filepath"
	"testing"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/testing/fsynctest"
)

// A dumper is an engine whose one exec writes some output, and then has a result.
type dumper struct {
	*recorder
	output string
	result client.ExecInspectResult
	err    error
}

func (dumper) ExecCreate(context.Context, string, client.ExecCreateOptions) (client.ExecCreateResult, error) {
	return client.ExecCreateResult{}, nil
}

func (d dumper) ExecAttach(context.Context, string, client.ExecAttachOptions) (client.ExecAttachResult, error) {
	conn, _ := net.Pipe()
	frame := append([]byte{1, 0, 0, 0, 0, 0, 0, byte(len(d.output))}, d.output...)
	return client.ExecAttachResult{HijackedResponse: client.HijackedResponse{Conn: conn, Reader: bufio.NewReader(bytes.NewReader(frame))}}, nil
}

func (d dumper) ExecInspect(context.Context, string, client.ExecInspectOptions) (client.ExecInspectResult, error) {
	return d.result, d.err
}

func TestOnlyAWholeDumpIsSaved(t *testing.T) {
	for failure, d := range map[string]dumper{
		"":                        {output: "rows"},
		"has exited with code 1":  {output: "ro", result: client.ExecInspectResult{ExitCode: 1}},
		"has ended before it did": {output: "ro", result: client.ExecInspectResult{Running: true}},
		"cannot tell how":         {output: "ro", err: errors.New("boxd is down")},
		"has written nothing":     {},
	} {
		d.recorder = newRecorder(t)
		d.runs("db-1", "db", t.TempDir())
		o := d.operation(state.Journal{})
		o.Docker = silentCli{boxd: d}
		mounts, err := repository{o, &project.Backup{Dump: []string{"dump"}}, project.Service{Name: "db"}}.gatherDump(t.Context())
		if failure != "" {
			require.ErrorContains(t, err, failure)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, "dump=rows", fsynctest.Files(t, filepath.Dir(mounts[0].Source)))
	}
}
