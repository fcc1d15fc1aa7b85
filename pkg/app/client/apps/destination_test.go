package apps

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A savedDestination responds as restic does. Its keys are the repositories.
type savedDestination struct {
	t         *testing.T
	passwords map[string]string
	snapshots map[string][]transfer.Snapshot
	clusters  map[string]savedcluster.Cluster // by snapshot
}

func (d savedDestination) run(_ context.Context, runs []ResticRun) (results []ResticResult, err error) {
	for _, run := range runs {
		require.Contains(d.t, run.Args, "--no-lock")
		var result ResticResult
		switch password, exists := d.passwords[run.Repository]; {
		case !exists:
			result = ResticResult{Code: 10, Failure: "no config"}
		case password != run.Environment[project.PasswordVariable]:
			result = ResticResult{Code: 12, Failure: "no key"}
		case run.Args[0] == "dump":
			result.Output, err = d.clusters[run.Args[1]].Encode()
		default:
			result.Output, err = json.Marshal(d.snapshots[run.Repository])
		}
		require.NoError(d.t, err)
		results = append(results, result)
	}
	return results, nil
}

func (d savedDestination) save(id string, c savedcluster.Cluster) {
	const repository = "/backups/" + savedcluster.Name
	c.Format, c.Backups.Schedule = savedcluster.Format, "weekly"
	d.passwords[repository], d.clusters[id] = "the-password", c
	at := time.Unix(int64(len(d.clusters)), 0)
	d.snapshots[repository] = append(d.snapshots[repository], transfer.Snapshot{ID: id, Time: at, Group: savedcluster.Name, Tags: c.Tags(transfer.ByOperator)})
}

func TestADestinationSaysWhatItHas(t *testing.T) {
	d := savedDestination{t, map[string]string{}, map[string][]transfer.Snapshot{}, map[string]savedcluster.Cluster{}}
	setting := func(password string) project.ClusterBackup {
		return project.ClusterBackup{Backup: project.Backup{Repository: "/backups", Image: &project.Image{Pinned: "restic"}}, Password: password}
	}
	read := func(password, id string) (*SavedCluster, error) {
		return readSavedCluster(t.Context(), d.run, setting(password), id)
	}
	refused := func(password, want string) {
		t.Helper()
		_, err := read(password, "")
		require.ErrorContains(t, err, want)
	}
	refused("the-password", "has no backups of a cluster")
	check := setting("the-password").For(project.CheckName)
	d.passwords[check.Repository] = check.Environment[project.PasswordVariable]
	refused("the-password", "has the backups of applications, but no saved cluster")
	refused("another", "the password does not open the repository")

	d.save("a1", savedcluster.Cluster{ID: "a", CAs: "first"})
	d.save("a2", savedcluster.Cluster{ID: "a", CAs: "rotated"})
	refused("another", "the password does not open the repository")
	r, err := read("the-password", "")
	require.NoError(t, err)
	require.Equal(t, []string{"a2", "rotated", "weekly", "the-password"}, []string{r.Snapshot.ID, r.Latest.CAs, r.Setting.Schedule, r.Setting.Password})
	require.Contains(t, r.Alternatives(), "a1")

	d.save("b1", savedcluster.Cluster{ID: "b", CAs: "recovered", Replaces: []savedcluster.Ancestor{{ID: "a", Time: time.Unix(2, 0)}}})
	d.save("c1", savedcluster.Cluster{ID: "c", CAs: "unrelated"})
	refused("the-password", "several clusters")
	r, err = read("the-password", "a1")
	require.NoError(t, err)
	require.Equal(t, []string{"first", "recovered"}, []string{r.Cluster.CAs, r.Latest.CAs})
	require.Contains(t, r.Alternatives(), "of the cluster c")
}

func TestResticsFailuresQuoteNoCredentials(t *testing.T) {
	b := project.Backup{Repository: "rest:https://ann:in-the-url@host/x", Environment: map[string]string{"KEY": "in-a-variable"}}
	err := ResticResult{Code: 1, Failure: strings.Join([]string{"denied:", b.Repository, "in-a-variable"}, " ")}.err(b)
	require.EqualError(t, err, "denied: rest:https://***@host/x ***")
}

func TestADamagedSnapshotIsNamed(t *testing.T) {
	var log strings.Builder
	run := RunRestic(func(context.Context, []ResticRun) ([]ResticResult, error) {
		return []ResticResult{{}, {HasIgnored: true}}, nil
	})
	_, err := run.warning(&log)(t.Context(), []ResticRun{{Repository: "/whole"}, {Repository: "rest:https://ann:secret@host/shop"}})
	require.NoError(t, err)
	require.Regexp(t, `^warning: rest:https://\*\*\*@host/shop has a damaged snapshot.*\n$`, log.String())
}
