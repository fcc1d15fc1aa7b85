//go:build !client

package follower

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

func TestAProjectsTurnTakesARevertOnlyIfItsConfirmationHasNotEndedIt(t *testing.T) {
	store := storetest.Start(t).Client()
	turn := rollout.Turn{ID: "1", Project: "shop", Timeout: time.Minute}
	_, err := store.Put(t.Context(), layout.Progress+"n1", encode(rollout.Progress{Turn: &turn}))
	require.NoError(t, err)
	held := map[string]string{"shop": "digest"}
	for name, c := range map[string]struct {
		tried, confirmed Reply
		verbs            []Verb
		failure          string
	}{
		"it works":               {confirmed: Reply{IsEnded: true, Held: held}, verbs: []Verb{Try, Confirm}},
		"its end fails":          {verbs: []Verb{Try, Confirm, Revert}},
		"its confirmation fails": {confirmed: Reply{Failure: "expired"}, verbs: []Verb{Try, Confirm, Revert}, failure: "expired"},
		"its trial fails":        {tried: Reply{Failure: "crashed"}, verbs: []Verb{Try, Revert}, failure: "crashed"},
	} {
		var verbs []Verb
		machine := func(_ context.Context, r Request) (Reply, error) {
			verbs = append(verbs, r.Verb)
			require.Equal(t, r.Verb != Try, r.Resume, name)
			return map[Verb]Reply{Try: c.tried, Confirm: c.confirmed, Revert: {Held: held}}[r.Verb], nil
		}
		node := follower{store: store, node: "n1", machine: machine, log: storetest.Quiet()}
		reply, err := node.attempt(t.Context(), turn)
		require.NoError(t, err, name)
		require.Equal(t, c.verbs, verbs, name)
		require.Equal(t, c.failure, reply.Failure, name)
		require.Equal(t, held, reply.Held, name)
	}
}

func TestAFailedConfirmationDoesNotEndTheTurn(t *testing.T) {
	node := &provision.Node{Root: t.TempDir(), Log: io.Discard}
	var output bytes.Buffer
	request := `{"verb": "confirm", "trial": {"id": "1"}, "project": "shop", "resume": true}`
	require.NoError(t, Serve(t.Context(), node, strings.NewReader(request), &output))
	var reply Reply
	require.NoError(t, json.Unmarshal(output.Bytes(), &reply))
	require.NotEmpty(t, reply.Failure)
	require.False(t, reply.IsEnded)
}
