//go:build !client

package saver

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/app/saved"
	"github.com/corebox-os/corebox/pkg/internal/app/transfer"
)

func TestOnlyAnotherClusterReplacesThisOne(t *testing.T) {
	v := view{cluster: "recovered"}
	v.Records = map[string]saved.Record{"a": {Cluster: "recovered", Formerly: []saved.Ancestor{{ID: "first"}}}}
	at := func(tags ...string) time.Time { return v.replacedAt([]transfer.Snapshot{{Tags: tags}}, time.Now()) }
	require.Zero(t, at("cluster=recovered", "replaces=first@100"), "a recovery of the store only changes the ID")
	require.Zero(t, at("cluster=other", "replaces=stranger@100"))
	require.EqualValues(t, 100, at("cluster=new", "replaces=recovered@100").Unix())
	require.EqualValues(t, 200, at("cluster=new", "replaces=first@200").Unix())
}
