package data

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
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
		b := backup{repository: &repository{operation: o, Backup: &project.Backup{Dump: []string{"dump"}}, service: project.Service{Name: "db"}}}
		b.shared = &sharedRepository{isOpen: true}
		b.dir = t.TempDir()
		err := b.dump(t.Context())
		if failure != "" {
			require.ErrorContains(t, err, failure)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, "dump=rows", fsynctest.Files(t, filepath.Dir(b.mounts[0].Source)))
	}
}

func TestAScriptFailsWithAnyLine(t *testing.T) {
	need.Programs(t, "bash")
	for script, fails := range map[string]bool{
		"false\ntrue": true, "false; true": true, "false && true\ntrue": true, "false | cat": true, "false && cat <<E\n1\nE\ntrue": true,
		"false || true\ntrue": false, "true && true # a && b\ntrue": false, "true && grep -qx 1 <<E\n1\nE\ntrue": false,
	} {
		words := strictly([]string{"bash", "-c", script})
		require.Equal(t, fails, exec.Command(words[0], words[1:]...).Run() != nil, words[2])
	}
	for _, shell := range []string{"bash -o pipefail -c", "bash -eu -c", "env bash --norc -uc"} {
		words := strictly(append(strings.Fields(shell), "false | cat; true"))
		require.Error(t, exec.Command(words[0], words[1:]...).Run(), shell)
	}
	require.Equal(t, []string{"psql", "-c", "select"}, strictly([]string{"psql", "-c", "select"}))
}

func TestAPipelineFailsAlsoInDash(t *testing.T) {
	need.Programs(t, "bash", "dash")
	words := strictly([]string{"dash", "-c", "false | cat"})
	require.Error(t, exec.Command(words[0], words[1:]...).Run())

	words = strictly([]string{"dash", "-c", `set -o pipefail || exit; echo 'a\tb' "it's $0 $1" | cat`, "name", "one word"})
	output, err := exec.Command(words[0], words[1:]...).Output()
	require.NoError(t, err)
	require.Equal(t, "a\tb it's name one word\n", string(output))
}

func TestOnlyFilesThatAreGoneMayBeMissing(t *testing.T) {
	var said complaints
	said.add("error: lstat /backup/data/a: no such file or directory")
	said.add("Warning: at least one source file could not be read")
	require.NoError(t, said.explain("backup", exitIncomplete))
	said.add("error: read /backup/data/b: input/output error")
	require.ErrorIs(t, said.explain("backup", exitIncomplete), errIncomplete)
}

func TestASnapshotOpensNoOtherRepository(t *testing.T) {
	s := project.Service{Definition: project.NewDefinition(map[string]json.RawMessage{"command": spec.Encode("of-the-service")}), Hidden: []string{"canary", "of-the-service"}}
	s = withoutRepository(s.WithBackup(project.Backup{Repository: "rest:canary", Environment: map[string]string{"KEY": "canary"}, Dump: []string{"dump"}}))
	require.NotContains(t, string(spec.Encode(s)), "canary")
	require.Equal(t, []string{"of-the-service"}, s.Hidden)
	require.Equal(t, []string{"dump"}, s.Tasks().Backup.Dump)
}

func TestWhichErrorsOfPsqlFailARestore(t *testing.T) {
	psql := []string{"sh", "-c", "psql shop"}
	one, all := []string{"pg_dump", "shop"}, []string{"pg_dumpall", "--clean"}
	require.Equal(t, errPsql, gapOfPsql(one, psql, `ERROR:  invalid byte sequence for encoding "UTF8": 0x8b`))
	require.Equal(t, errMissingRole, gapOfPsql(one, psql, `ERROR:  role "app" does not exist`))
	require.Empty(t, gapOfPsql(all, psql, `ERROR:  role "app" does not exist`))
	require.Empty(t, gapOfPsql(all, psql, `ERROR:  role "postgres" already exists`))
	require.Empty(t, gapOfPsql(one, []string{"tar", "-xv"}, "ERROR: a file"))
}

func TestARepositoryThatFailsDuringARunIsAProblem(t *testing.T) {
	now := time.Now()
	r := runs.Record{Schedule: "0 0 * * *", Began: now, Running: true}
	said := complaints{onStall: func(cause string) { r.Stall = cause }}
	for range stallRetries {
		require.Empty(t, r.Problem(r.Schedule, now, now))
		said.add("Save(<lock/1>) returned error, retrying after 1s: connection refused")
	}
	require.Contains(t, r.Problem(r.Schedule, now, now), "keeps trying: connection refused")
	said.add("Save(<lock/1>) operation successful after 4 retries")
	require.Empty(t, r.Problem(r.Schedule, now, now))
}

func TestMissingCredentialsNameTheirVariables(t *testing.T) {
	var said complaints
	said.add("Fatal: unable to open repository at s3:host/bucket: s3.getCredentials: no credentials found. Use `-o s3.unsafe-anonymous-auth=true` for anonymous authentication")
	require.ErrorContains(t, said.explain("snapshots", 1), "AWS_ACCESS_KEY_ID")
}

func TestAnUnknownAccessKeyIsNoMissingRepository(t *testing.T) {
	for cause, isMissing := range map[string]bool{
		"Stat: The specified bucket does not exist":                               true,
		"Stat: The AWS Access Key Id you provided does not exist in our records.": false,
	} {
		var retrying, exiting complaints
		retrying.add("Stat(<config/>) returned error, retrying after 1.2s: " + cause)
		exiting.add("Fatal: unable to open config file: " + cause) // as version 0.14 does
		exiting.add("Is there a repository at the following location?")
		for _, err := range []error{retrying.unreachable(), exiting.explain("snapshots", 1)} {
			require.Equal(t, isMissing, errors.Is(err, errNoRepository), err)
		}
	}
}

func TestALoadIntoAVolumeOnTheNetworkIsNoRestore(t *testing.T) {
	dir := t.TempDir()
	fsynctest.Write(t, dir, "dump=rows data/rows=loaded logs/log=started")
	remote := location{Mount: transfer.Mount{Target: "/data", Name: "the volume nfs", IsRemote: true}, place: spec.Place{Volume: "nfs"}}
	logs := location{Mount: transfer.Mount{Target: "/logs"}}
	i := instance{
		repository: &repository{},
		container:  &state.Container{Mounts: []spec.Place{{Target: "/data", Source: dir + "/data"}, {Target: "/logs", Source: dir + "/logs"}}},
		setup:      setup{arrivals: []arrival{{location: logs, staged: dir + "/staged"}}},
	}
	_, err := i.handOver(t.Context(), []location{remote, logs}, []string{"/logs"})
	require.ErrorAs(t, err, new(gap))
	require.ErrorAs(t, i.judge(t.Context(), []location{remote}, plenty, dir), new(hindrance), "its trial must not say restored")

	require.NoError(t, os.Remove(dir+"/data/rows"))
	require.NoError(t, i.judge(t.Context(), []location{remote}, plenty, dir))
	filled, err := i.handOver(t.Context(), []location{remote, logs}, []string{"/logs"})
	require.NoError(t, err)
	require.Equal(t, []arrival{{location: logs, staged: dir + "/staged", prevails: true}}, filled)
}

// A flooder is an engine whose one container writes twice maxOutput, and exits with 0.
type flooder struct{ *recorder }

func (flooder) ContainerCreate(context.Context, client.ContainerCreateOptions) (client.ContainerCreateResult, error) {
	return client.ContainerCreateResult{}, nil
}

func (flooder) ContainerStart(context.Context, string, client.ContainerStartOptions) (client.ContainerStartResult, error) {
	return client.ContainerStartResult{}, nil
}

func (flooder) ContainerAttach(context.Context, string, client.ContainerAttachOptions) (client.ContainerAttachResult, error) {
	ours, theirs := net.Pipe()
	go func() {
		mebibyte := append([]byte{1, 0, 0, 0, 0, 0x10, 0, 0}, make([]byte, 1<<20)...)
		for range 2 * maxOutput >> 20 {
			_, _ = theirs.Write(mebibyte) // the reader may have left
		}
		_ = theirs.Close() // it never fails
	}()
	return client.ContainerAttachResult{HijackedResponse: client.HijackedResponse{Conn: ours, Reader: bufio.NewReader(ours)}}, nil
}

func (flooder) ContainerWait(context.Context, string, client.ContainerWaitOptions) client.ContainerWaitResult {
	exit := make(chan container.WaitResponse, 1)
	exit <- container.WaitResponse{}
	return client.ContainerWaitResult{Result: exit}
}

func TestAForgedDefinitionCannotFillTheMemory(t *testing.T) {
	boxd := flooder{newRecorder(t)}
	o := boxd.operation(state.Journal{})
	o.Docker = silentCli{boxd: boxd}
	r := &repository{operation: o, Backup: &project.Backup{Repository: "rest:"}, service: project.Service{Images: []project.Image{{}}}}
	_, err := r.readDefinition(t.Context(), "forged")
	require.ErrorContains(t, err, "/definition.json is invalid")
	_, err = decode[savedServer](t.Context(), r, run{args: []string{"dump"}})
	require.ErrorContains(t, err, "restic dump prints more than 64 MiB")
}

func TestABackupWithoutAScheduleHasTime(t *testing.T) {
	require.Greater(t, limitOf(project.Tasks{Backup: &project.Backup{}}, time.Now()).left, 30*time.Minute)
}
