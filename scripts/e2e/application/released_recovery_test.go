//go:build full

package application

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRecoverAClusterOfRelease080(t *testing.T) { recoverAClusterOf(t, "0.8.0") }
func TestRecoverAClusterOfRelease090(t *testing.T) { recoverAClusterOf(t, "0.9.0") }

// recoverAClusterOf has two labs, one after the other. Only the destination and the applications' image
// outlast the first, so restic's tag has another digest.
func recoverAClusterOf(t *testing.T, release string) {
	archive := t.TempDir() + "/layer.tar"
	var old *estate
	var saved string
	hasSaved := t.Run("the release saves", func(t *testing.T) {
		t.Setenv("COREBOX_TEST_RELEASE", release)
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
