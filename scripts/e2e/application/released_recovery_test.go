//go:build full

package application

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRecoverAClusterOfRelease080 has two labs, one after the other. Only the destination and the applications' image
// outlast the first, so restic's tag has another digest.
func TestRecoverAClusterOfRelease080(t *testing.T) {
	archive := t.TempDir() + "/layer.tar"
	var old *estate
	var saved string
	hasSaved := t.Run("release 0.8.0 saves", func(t *testing.T) {
		t.Setenv("COREBOX_TEST_RELEASE", "0.8.0")
		old = newEmptyEstate(t, new(destination), nil)
		old.settle()
		for _, step := range []string{"misdate shop ahead", "backup shop", "backup blog", "deploy wiki 2 0", "stop blog", "write shop"} {
			old.Check(old.Do(step))
		}
		require.Empty(t, old.violations)
		var err error
		saved, err = old.save()
		old.Check(err)
		layer, err := old.image.Uncompressed()
		old.Check(err)
		content, err := io.ReadAll(layer)
		old.Check(err)
		old.Check(layer.Close())
		old.Write(archive, string(content))
	})
	require.True(t, hasSaved)

	t.Setenv("COREBOX_TEST_RELEASE", "")

	w := newEmptyEstate(t, old.destination, old.layerOf(archive))
	w.tenants, w.born, w.secret, w.step = old.tenants, old.born, old.secret, "restore"
	successor, _ := w.successorOf(nil, "new", false)
	w.members = append(w.members, successor)
	for _, each := range w.tenants {
		each.node = successor
	}
	r := &rescue{estate: w, successor: successor, words: restoreOn(successor), lost: w.all(), clusterSnapshot: saved}
	r.goBack()
	w.Check(r.run("once"))
	w.Check(w.Do("backup shop"))
	w.Check(w.Finish())
}
