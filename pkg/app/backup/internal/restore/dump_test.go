package restore

import (
	"encoding/json"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestWhichErrorsOfPsqlFailARestore(t *testing.T) {
	psql := []string{"sh", "-c", "psql shop"}
	one, all := []string{"pg_dump", "shop"}, []string{"pg_dumpall", "--clean"}
	require.Equal(t, errPsql, gapOfPsql(one, psql, `ERROR:  invalid byte sequence for encoding "UTF8": 0x8b`))
	require.Equal(t, errMissingRole, gapOfPsql(one, psql, `ERROR:  role "app" does not exist`))
	require.Empty(t, gapOfPsql(all, psql, `ERROR:  role "app" does not exist`))
	require.Empty(t, gapOfPsql(all, psql, `ERROR:  role "postgres" already exists`))
	require.Empty(t, gapOfPsql(one, []string{"tar", "-xv"}, "ERROR: a file"))
}

func TestALoadIntoAVolumeOnTheNetworkIsNoRestore(t *testing.T) {
	dir := t.TempDir()
	fsynctest.Write(t, dir, "dump=rows data/rows=loaded logs/log=started")
	remote := locate.Location{Mount: transfer.Mount{Target: "/data", Name: "the volume nfs", IsRemote: true}, Place: spec.MountedPlace{Volume: "nfs"}}
	logs := locate.Location{Mount: transfer.Mount{Target: "/logs"}}
	r := newRestorer(&repository.Repository{})
	i := instance{
		op: r.op, repo: r.repo, restorer: r,
		container: &state.Container{Mounts: []spec.MountedPlace{{Target: "/data", Source: dir + "/data"}, {Target: "/logs", Source: dir + "/logs"}}},
		setup:     setup{arrivals: []staging.Arrival{{Location: logs, Staged: dir + "/staged"}}},
	}
	_, err := i.handOver(t.Context(), []locate.Location{remote, logs}, []string{"/logs"})
	require.ErrorAs(t, err, new(gap))
	require.ErrorAs(t, i.judge(t.Context(), []locate.Location{remote}, plenty, dir), new(Hindrance), "its trial must not say restored")

	require.NoError(t, os.Remove(dir+"/data/rows"))
	require.NoError(t, i.judge(t.Context(), []locate.Location{remote}, plenty, dir))
	filled, err := i.handOver(t.Context(), []locate.Location{remote, logs}, []string{"/logs"})
	require.NoError(t, err)
	require.Equal(t, []staging.Arrival{{Location: logs, Staged: dir + "/staged", Prevails: true}}, filled)
}

func TestOnlyATrialIsExcusedByALackOfMemory(t *testing.T) {
	r := backuptest.NewRecorder(t)
	r.Runs("db-1", "db", r.Dir)
	o := r.Operation(state.OperationJournal{})
	restorer := newRestorer(&repository.Repository{Op: o})
	i := instance{op: restorer.op, repo: restorer.repo, restorer: restorer, project: o.Node.Host(r.Local), setup: setup{isTrial: true}}
	require.Equal(t, io.EOF, i.blame(t.Context(), io.EOF))
	r.LacksMemory = true
	require.ErrorAs(t, i.blame(t.Context(), io.EOF), new(Hindrance))
	i.setup.isTrial = false
	require.Equal(t, io.EOF, i.blame(t.Context(), io.EOF))
}

func TestATrialGetsNothingOfTheNode(t *testing.T) {
	var s project.Service
	require.NoError(t, json.Unmarshal([]byte(`{
		"image": "db", "privileged": true, "cap_add": ["ALL", "CHOWN"], "security_opt": ["seccomp=unconfined", "no-new-privileges:true"],
		"configs": [{"target": "/docker-entrypoint-initdb.d/1.sql"}], "devices": [{"source": "/dev/sda"}], "network_mode": "host", "pid": "host", "ports": [{}],
		"use_api_socket": true, "volumes_from": ["other"], "post_start": [{}], "a_later_key": 1, "volumes": [
			{"type": "bind", "source": "/srv/data", "target": "/data"},
			{"type": "bind", "source": "/run/docker.sock", "target": "/sock", "read_only": true},
			{"type": "bind", "source": "./files/project/conf", "target": "/conf"},
			{"type": "volume", "source": "uploads", "target": "/www", "read_only": true}]}`), &s.Definition))
	u := setup{arrivals: []staging.Arrival{{Location: locate.Location{Mount: transfer.Mount{Target: "/data"}}, Staged: "/scratch"}}, isTrial: true, skipsInit: true, memory: 1000}
	for _, u.hasData = range []bool{false, true} {
		isolated, withheld := u.isolate(s, "shop")
		keys := isolated.Definition
		delete(keys, "labels")
		require.Equal(t, "cap_add", withheld)
		require.JSONEq(t, `{"image": "db", "network_mode": "none", "cpus": 1, "mem_limit": 1000, "pids_limit": 4096, "oom_score_adj": 1000,
			"cap_add": ["CHOWN"], "security_opt": ["no-new-privileges:true"], "configs": [], "volumes": [
			{"type": "tmpfs", "target": "/docker-entrypoint-initdb.d"},
			{"type": "bind", "source": "/scratch", "target": "/data"},
			{"type": "bind", "source": "./files/project/conf", "target": "/conf"},
			{"type": "volume", "target": "/www"}]}`, string(spec.Encode(keys)))
	}
}
