package savedcluster

import (
	"bytes"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func savedAt(id string, hour int64, c Cluster) transfer.Snapshot {
	return transfer.Snapshot{ID: id, Time: time.Unix(hour*3600, 0), Group: Name, Tags: c.Tags(transfer.BySchedule)}
}

func TestChoose(t *testing.T) {
	old := Cluster{ID: "a"}
	next := Cluster{ID: "b", Replaces: old.Descent(time.Unix(3*3600, 0))}
	third := Cluster{ID: "c", Replaces: next.Descent(time.Unix(5*3600, 0))}
	failed := savedAt("failed", 9, old)
	failed.Tags = transfer.AsIncomplete(failed.Tags)
	all := []transfer.Snapshot{savedAt("a2", 2, old), savedAt("a1", 1, old), failed}
	chosen := func(id string) string {
		s, err := Choose(all, id)
		require.NoError(t, err)
		return s.ID
	}
	require.Equal(t, "a2", chosen(""))
	all = append(all, savedAt("c6", 6, third))
	require.Equal(t, "c6", chosen(""), "the cluster in between has saved nothing")
	require.Equal(t, "a1", chosen("a1"))

	all = append(all, savedAt("d7", 7, Cluster{ID: "d"}))
	_, err := Choose(all, "")
	require.Equal(t, AmbiguousError{all[4], all[3]}, err)
	_, err = Choose(all, "a")
	require.ErrorContains(t, err, "several")
	_, err = Choose(all, "e")
	require.ErrorContains(t, err, "no snapshot e")
	_, err = Choose([]transfer.Snapshot{failed}, "")
	require.ErrorIs(t, err, ErrNone)
}

func TestTheOwnerChoosesUnlessOneClusterHasEnded(t *testing.T) {
	origin := Cluster{ID: "a"}
	for name, later := range map[string]transfer.Snapshot{
		"the origin has saved during the recovery": savedAt("b", 4, Cluster{ID: "b", Replaces: origin.Descent(time.Unix(2*3600, 0))}),
		"an unrelated cluster a month later":       savedAt("b", 720, Cluster{ID: "b"}),
	} {
		first := savedAt("a", 3, origin)
		_, err := Choose([]transfer.Snapshot{first, later}, "")
		require.Equal(t, AmbiguousError{later, first}, err, name)
	}
}

func TestARecoveryThatWasGivenUpReplacesNothing(t *testing.T) {
	origin := Cluster{ID: "a"}
	recovery := Cluster{ID: "b", Replaces: origin.Descent(time.Unix(2*3600, 0))}
	var all []transfer.Snapshot
	save := func(c Cluster, hour int64) transfer.Snapshot {
		s := savedAt(fmt.Sprint(c.ID, len(all)+1), hour, c)
		s.Tags = append(s.Tags, fmt.Sprint(transfer.BackupTag, len(all)+1))
		all = append(all, s)
		return s
	}
	save(origin, 1)
	ofRecovery := save(recovery, 3)
	again := save(origin, 0) // its clock is behind
	_, err := Choose(all, "")
	require.Equal(t, AmbiguousError{again, ofRecovery}, err)
	require.False(t, ReplacedAt(all, "a").IsZero())

	fork := slices.Clone(all)
	for _, survivor := range []Cluster{origin, recovery} {
		all = slices.Clone(fork)
		for day := range int64(8) {
			again = save(survivor, 24*(day+1))
		}
		chosen, err := Choose(all, "")
		require.NoError(t, err)
		require.Equal(t, again, chosen)
		require.Equal(t, survivor.ID == "a", ReplacedAt(all, "a").IsZero())
	}
}

func TestALossDuringARecoveryLosesNoDefinition(t *testing.T) {
	groups := func(document string, names ...string) map[string]Group {
		all := map[string]Group{}
		for _, name := range names {
			all[name] = Group{Revision: []byte("{}"), Document: []byte(document)}
		}
		return all
	}
	snapshots := map[string]Cluster{
		"first":  {Groups: groups("1", "blog", "shop", "wiki", "removed"), Notifications: []byte(`"alerts"`)},
		"second": {Groups: groups("2", "blog", "shop"), Pending: []string{"wiki"}, PendingIn: "first"},
		"third":  {Groups: groups("3", "blog"), Pending: []string{"blog", "shop", "wiki"}, PendingIn: "second"},
	}
	dump := func(id string) ([]byte, error) {
		c, exists := snapshots[id]
		if !exists {
			return nil, fs.ErrNotExist
		}
		c.Format, c.ID = Format, id
		return c.Encode()
	}
	c, err := Read("third", dump)
	require.NoError(t, err)
	require.Empty(t, c.Gaps)
	require.Equal(t, `"alerts"`, string(c.Notifications))
	require.Empty(t, c.Pending)
	require.Equal(t, map[string]Group{
		"blog": {Revision: []byte("{}"), Document: []byte("3"), Snapshot: "third"},
		"shop": {Revision: []byte("{}"), Document: []byte("2"), Snapshot: "second"},
		"wiki": {Revision: []byte("{}"), Document: []byte("1"), Snapshot: "first"},
	}, c.Groups)

	delete(snapshots, "first")
	c, err = Read("third", dump)
	require.NoError(t, err)
	require.Equal(t, []string{"it lacks wiki, which an earlier recovery had not brought back: cannot read the snapshot first: file does not exist"}, c.Gaps)
	require.Equal(t, []string{"wiki"}, c.Pending)
	require.Len(t, c.Groups, 2)
}

func TestTheRepositoryHasTheClustersOwnPassword(t *testing.T) {
	setting := project.ClusterBackup{Backup: project.Backup{Repository: "b2:bucket", Environment: map[string]string{"KEY": "key"}}, Password: "own"}
	b := Repository(setting)
	require.Equal(t, "b2:bucket:_cluster", b.Repository)
	require.Equal(t, map[string]string{"KEY": "key", project.PasswordVariable: "own"}, b.Environment)
	require.Len(t, setting.Environment, 1)
}

func TestDecodeRefuses(t *testing.T) {
	for text, want := range map[string]string{
		`{"format": 2, "id": 7}`:                                         "needs a later release",
		`{"format": 1}`:                                                  "damaged",
		`{"format": 1, "id": "a", "secrets`:                              "damaged",
		`{"format": 1, "id": "a", "groups": {"..": {}}}`:                 "invalid name",
		`{"format": 1, "id": "a", "groups": {"a": {"blobs": ["../x"]}}}`: "invalid digest",
	} {
		_, err := Decode(strings.NewReader(text))
		require.ErrorContains(t, err, want, text)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"format": 1, "id": "a", "later": 1, "groups": {"a": {"document": "eyJjb21wb3NlIjoxfQ=="}}, "entries": [{"key": "AA=="}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		c, err := Decode(bytes.NewReader(text))
		if err != nil {
			return
		}
		require.NoError(t, CheckBlobs(c.Blobs()))
		for _, g := range c.Groups {
			_, _ = g.Services() // it must not panic
		}
	})
}
