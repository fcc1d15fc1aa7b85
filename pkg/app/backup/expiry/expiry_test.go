//go:build full

package expiry

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestARepositoryOfAServicesOwnIsExpiredByRestic(t *testing.T) {
	need.Programs(t, "restic")
	t.Setenv("RESTIC_CACHE_DIR", t.TempDir())
	t.Setenv("RESTIC_PASSWORD_FILE", "/of/another/repository")
	request := Request{Destination: t.TempDir(), Password: "of-the-backups", Now: time.Now()}
	r := repository{settings: savedcluster.Repository(project.ClusterBackup{Password: request.Password})}
	r.settings.Repository = request.Destination
	run := func(args ...string) {
		_, err := r.runOnce(t.Context(), args...)
		require.NoError(t, err)
	}
	_, err := Plan(t.Context(), request)
	require.ErrorContains(t, err, "neither a saved cluster nor a repository")

	run("init")
	file := filepath.Join(t.TempDir(), "rows")
	for n, days := range []int{90, 10, 1} {
		require.NoError(t, os.WriteFile(file, fmt.Append(nil, days), 0o600))
		tags := fmt.Sprintf("db,cluster=c,by=schedule,run=%d,keep=last:1", n)
		run("backup", file, "--host", "shop", "--tag", tags, "--time", request.Now.AddDate(0, 0, -days).Format(time.DateTime))
	}
	steps, err := Plan(t.Context(), request)
	require.NoError(t, err)
	require.Len(t, steps, 1)
	require.Equal(t, []int{3, 1, 1}, []int{steps[0].Snapshots, steps[0].Expired, steps[0].Protected})

	require.NoError(t, steps[0].Run(t.Context()))
	left, err := r.list(t.Context())
	require.NoError(t, err)
	require.Len(t, left, 2)
	require.NotContains(t, fmt.Sprint(left), "run=0")
}

// The records are written as a node writes them: with the last upload, or by a new tag after a failure.
func TestResticKeepsTheRecordsOfBackups(t *testing.T) {
	need.Programs(t, "restic")
	t.Setenv("RESTIC_CACHE_DIR", t.TempDir())
	request := Request{Destination: t.TempDir(), Password: "of-the-backups", Now: time.Now()}
	r := repository{settings: savedcluster.Repository(project.ClusterBackup{Password: request.Password})}
	r.settings.Repository = request.Destination
	run := func(args ...string) string {
		output, err := r.runOnce(t.Context(), args...)
		require.NoError(t, err)
		return string(output)
	}
	run("init")
	file := filepath.Join(t.TempDir(), "rows")
	tagsOf := func(service string, number int) []string {
		tags := []string{service, "cluster=c", "by=schedule", fmt.Sprint("point=", number), "keep=last:1"}
		return append(tags, backupset.ID{Number: number, Run: fmt.Sprint("run", number)}.Tags()...)
	}
	upload := func(service string, number int, record ...string) {
		require.NoError(t, os.WriteFile(file, fmt.Append(nil, service, number), 0o600))
		at := request.Now.AddDate(0, 0, 20*number-200).Format(time.DateTime)
		run("backup", file, "--host", "shop", "--time", at, "--tag", strings.Join(append(tagsOf(service, number), record...), ","))
	}
	for number := 1; number <= 2; number++ {
		point := fmt.Sprint(number)
		upload("db", number)
		upload("web", number, backupset.Record{Node: "n1", Has: map[string]string{"db": point, "web": point}}.Tags()...)
	}
	run("tag", "--add", "trial=verified", "--tag", "web,point=2")
	upload("db", 3)
	failed := backupset.Record{Node: "n1", Has: map[string]string{"db": "3"}, Lacks: map[string]string{"web": backupset.Failed}}
	run("tag", "--set", strings.Join(append(tagsOf("db", 3), failed.Tags()...), ","), "--tag", "db,point=3")
	upload("db", 4) // and the node dies

	steps, err := Plan(t.Context(), request)
	require.NoError(t, err)
	require.NoError(t, steps[0].Run(t.Context()))
	left, err := r.list(t.Context())
	require.NoError(t, err)
	require.Len(t, left, 4, "all but backup 1; web keeps backup 2 whole")
	var q backupset.Query
	for _, service := range []string{"db", "web"} {
		q.Sources = append(q.Sources, backupset.Source{Owner: transfer.Owner{Cluster: "c", Group: "shop", Service: service}, Listing: left})
	}
	choice, err := backupset.Choose(q)
	require.NoError(t, err)
	require.Equal(t, "db3", run("dump", choice.Picks[0].ID, file))
	require.Equal(t, "web2", run("dump", choice.Picks[1].ID, file))
}
