//go:build !client

package clustersaver

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

func TestOnlyAnotherClusterReplacesThisOne(t *testing.T) {
	v := view{cluster: "recovered"}
	v.Records = map[string]savedcluster.Record{"a": {Cluster: "recovered", Formerly: []savedcluster.Ancestor{{ID: "first"}}}}
	at := func(tags ...string) time.Time { return v.replacedAt([]transfer.Snapshot{{Tags: tags}}, time.Now()) }
	require.Zero(t, at("cluster=recovered", "replaces=first@100"), "a recovery of the store only changes the ID")
	require.Zero(t, at("cluster=other", "replaces=stranger@100"))
	require.EqualValues(t, 100, at("cluster=new", "replaces=recovered@100").Unix())
	require.EqualValues(t, 200, at("cluster=new", "replaces=first@200").Unix())
}

func TestAStoreThatIsRestoredTwiceHasNotBeenReplaced(t *testing.T) {
	v := view{cluster: "third"}
	v.Records = map[string]savedcluster.Record{"a": {Cluster: "third", Formerly: []savedcluster.Ancestor{{ID: "first", Time: time.Unix(300, 0)}}}}
	second := []transfer.Snapshot{{Time: time.Unix(200, 0), Tags: []string{"cluster=second", "replaces=first@100"}}}
	require.Zero(t, v.replacedAt(second, time.Now()))
	second[0].Time = time.Unix(400, 0)
	require.NotZero(t, v.replacedAt(second, time.Now()), "both run")
}

func TestAReplacementIsAProblemUntilTheDestinationChanges(t *testing.T) {
	f := newFixture(t)
	f.after(0)
	f.listing = []transfer.Snapshot{{Tags: []string{"cluster=new", "replaces=" + f.last().ID + "@100"}}}
	f.Saver = &Saver{Root: f.Root, Store: f.Store, Node: f.Node, Call: f.call, Report: f.Report, Log: f.Log} // after a boot
	f.after(time.Minute)
	f.after(time.Minute)
	require.Len(t, f.findings, 1)
	require.Equal(t, finding.Problem, f.findings[0].Severity)
	require.Contains(t, f.findings[0].Error(), "appctl backups DESTINATION")

	f.set("s3:its-own", true)
	f.after(time.Minute)
	require.Empty(t, f.findings)
	v, err := look(t.Context(), f.Store)
	require.NoError(t, err)
	require.Zero(t, v.replaced, "retention goes on")
}
