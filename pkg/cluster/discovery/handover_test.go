package discovery

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestARenamedContainerStaysRegistered(t *testing.T) {
	n := newNode(t)
	b := newBoxd(n)
	b.create("first", 8001, nil, "name=web", "check=exec busybox usleep 200000")
	n.awaitServices("web:8001")
	now, err := n.store.Get(t.Context(), layout.Services)
	require.NoError(t, err)
	changes := n.store.Watch(t.Context(), layout.Services+"web/", clientv3.WithPrefix(), clientv3.WithRev(now.Header.Revision+1))
	_, err = b.docker.ContainerRename(t.Context(), "first", client.ContainerRenameOptions{NewName: "second"})
	require.NoError(t, err)

	revisions := map[string]int64{}
	for revisions["PUT second:8001"] == 0 || revisions["DELETE first:8001"] == 0 {
		for _, event := range (<-changes).Events {
			revisions[fmt.Sprint(event.Type, " ", filepath.Base(string(event.Kv.Key)))] = event.Kv.ModRevision
		}
	}
	require.LessOrEqual(t, revisions["PUT second:8001"], revisions["DELETE first:8001"])
}
