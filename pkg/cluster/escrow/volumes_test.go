package escrow

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (r *replica) volumeKeys() []VolumeKey {
	all, err := VolumeKeys(r.ctx, r.server.Store)
	r.must(err)
	return all
}

func TestWhoDepositsTheKeyOfAVolume(t *testing.T) {
	r := newReplica(t)
	callers := r.Callers(layout.Node)
	callers["an earlier node of that name"] = callertest.Caller{Certificate: r.Issue(callertest.Name, "earlier", layout.Node)}
	callers["no member"] = callertest.Caller{Certificate: r.Issue("n2", callertest.ID, layout.Node)}
	for name, c := range callers {
		code := send(r, c.Certificate, volumePath, VolumeKey{Node: "another", Volume: "data", UUID: "1", Key: name}).Code
		isStored := slices.ContainsFunc(r.volumeKeys(), func(k VolumeKey) bool { return k.Key == name })
		require.Equal(t, c.Allowed, code == http.StatusOK, name)
		require.Equal(t, c.Allowed, isStored, name)
	}
	require.Equal(t, callertest.Name, r.volumeKeys()[0].Node)
}

func TestNoKeyOfAVolumeReplacesAnother(t *testing.T) {
	r := newReplica(t)
	node := r.Issue(callertest.Name, callertest.ID, layout.Node)
	deposit := func(key string) int {
		return send(r, node, volumePath, VolumeKey{Volume: "data", UUID: "1", Key: key}).Code
	}
	for _, key := range []string{"first", "second", "first"} {
		require.Equal(t, http.StatusOK, deposit(key))
	}
	for _, invalid := range []string{"", strings.Repeat("a", maxVolumeField+1)} {
		require.Equal(t, http.StatusForbidden, deposit(invalid))
	}
	require.Len(t, r.volumeKeys(), 2)

	for i := range maxVolumeKeys - 2 {
		require.Equal(t, http.StatusOK, deposit(fmt.Sprint(i)))
	}
	require.Equal(t, http.StatusForbidden, deposit("one too many"))
	require.Equal(t, http.StatusOK, deposit("first"))
}
