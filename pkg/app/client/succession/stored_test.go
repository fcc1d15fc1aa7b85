package succession

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func TestTheRecordsOfRelease080AreJournals(t *testing.T) {
	read := func(text string) (j CommandJournal) {
		require.NoError(t, json.Unmarshal([]byte(text), &j))
		return j
	}
	require.Equal(t, "/corebox/cluster/replacements/n1", Replace.JournalKey("n1"))
	moves := [][]Move{{{Application: "shop", Pauses: []string{"web"}}}}
	require.Equal(t, CommandJournal{Machine: "m", New: "n2", Moves: moves, Replicas: 1}, read(`{"machine":"m","new":"n2","moves":[[{"application":"shop","pauses":["web"]}]],"replicas":1}`))
	require.Equal(t, CommandJournal{Lost: registry.Node{Name: "n1"}, IsDone: true}, read(`{"node":{"name":"n1"},"done":true}`))
	j := read(`{"cluster":"c","snapshot":"s","time":"2026-01-01T00:00:00Z","rehearsal":true,"base":true,"pending":["shop"]}`)
	require.True(t, j.IsRehearsal && j.HasBase && j.IsPending("shop") && j.Cluster == "c")
	j = read(`{"snapshot":"s","ca":"print"}`)
	require.Equal(t, []string{"s", "print"}, []string{j.Snapshot, j.CA})
}
