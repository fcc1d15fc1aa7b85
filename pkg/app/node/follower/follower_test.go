package follower

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestNodesApplyOnlyWhatOperatorsMeantForThem(t *testing.T) {
	node := follower{store: storetest.Start(t).Client(), node: "n1"}
	put := func(key, value string) {
		_, err := node.store.Put(t.Context(), key, value)
		require.NoError(t, err)
	}
	selector, err := rollout.ParseSelector("role=db")
	require.NoError(t, err)
	digest := rollout.Digest([]byte("secret"))
	put(layout.Specs+"db", encode(rollout.Group{Revisions: []rollout.Revision{{Number: 1, Digest: digest, Selector: selector}}}))
	put(string(keys.Document("db", digest)), "secret")
	put(layout.Nodes+"n1", `{"name":"n1"}`)
	_, err = node.fetch(t.Context(), "db", project.AssignmentRef{Document: digest})
	require.ErrorContains(t, err, "selects this node")

	put(layout.Nodes+"n1", `{"name":"n1","labels":{"role":"db"}}`)
	text, _ := node.fetch(t.Context(), "db", project.AssignmentRef{Document: digest})
	require.Equal(t, "secret", string(text))
	text, _ = node.fetch(t.Context(), "db", project.AssignmentRef{Document: rollout.Digest(nil)})
	require.Nil(t, text, "an unknown document")
	put(string(keys.Document("db", digest)), "replaced")
	text, _ = node.fetch(t.Context(), "db", project.AssignmentRef{Document: digest})
	require.Nil(t, text, "a document that was replaced")
}

// encode returns a value as the store has it.
func encode[T any](value T) string { return keyspace.Key[T]("").Encode(value) }
