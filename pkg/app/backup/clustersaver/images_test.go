package clustersaver

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// deployPulled gives a group an image from a registry, of which the replica has a copy already.
func (f *fixture) deployPulled(name string) savedcluster.Image {
	digest := f.deploy(name)
	image := project.Image{Name: name + ":1", Pinned: "docker.io/library/" + name + ":1@sha256:" + digest}
	plain, err := json.Marshal(project.Service{Name: "web", Images: []project.Image{image}})
	require.NoError(f.t, err)
	f.put(string(keys.Definition(name, "web")), string(project.Pack(plain)))
	copied := savedcluster.Image{Key: savedcluster.ImageKey(name, image), Blobs: []project.Blob{{Digest: digest, Size: 4}}}
	require.NoError(f.t, blobstore.Store{Root: f.Root}.AddImage(name, copied))
	return copied
}

// imagesOfARound returns how many images each of its saves has had.
func (f *fixture) imagesOfARound() (counts []int) {
	f.saves, f.isCompared = nil, false
	_, err := f.round(f.t.Context(), f.now)
	require.NoError(f.t, err)
	for _, save := range f.saves {
		c, err := savedcluster.Decode(bytes.NewReader(save.File))
		require.NoError(f.t, err)
		counts = append(counts, len(c.Groups["shop"].Images)+len(c.Groups["blog"].Images))
	}
	return counts
}

func TestNewImagesComeInASaveOfTheirOwn(t *testing.T) {
	f := newFixture(t)
	f.deployPulled("shop")
	require.Equal(t, []int{0, 1}, f.imagesOfARound())
	require.Empty(t, f.imagesOfARound())

	f.deployPulled("blog")
	f.Call = func(ctx context.Context, r transfer.Request) (transfer.Reply, error) {
		reply, err := f.call(ctx, r)
		if r.Cluster != nil && bytes.Count(r.Cluster.File, []byte(`"images"`)) == 2 {
			return transfer.Reply{}, errors.New("no space")
		}
		return reply, err
	}
	require.Equal(t, []int{1, 2}, f.imagesOfARound())
	require.Len(t, f.findings, 1)
	require.Equal(t, finding.Warning, f.findings[0].Severity)
	require.Contains(t, f.findings[0].Cause, "it lacks images")
	require.Empty(t, f.imagesOfARound(), "the retry waits")

	f.Call, f.now = f.call, f.now.Add(runs.RetryDelay+time.Minute)
	require.Equal(t, []int{2}, f.imagesOfARound())
	require.Empty(t, f.findings)
}

func TestAnExcludedImageIsNeitherSavedNorKept(t *testing.T) {
	f := newFixture(t)
	store, copies := blobstore.Store{Root: f.Root}, map[string]savedcluster.Image{"shop": f.deployPulled("shop"), "blog": f.deployPulled("blog")}
	long := time.Now().Add(-2 * blobstore.Grace)
	for name, image := range copies {
		require.NoError(t, os.Chtimes(store.File(name, image.Key+savedcluster.ImageSuffix), long, long))
		require.NoError(t, os.Chtimes(store.File(name, image.Blobs[0].Digest), long, long))
	}
	setting, err := json.Marshal(project.ClusterBackup{Backup: project.Backup{Repository: "s3:all"}, SavesCluster: true, ExcludedImages: []string{"blog"}})
	require.NoError(t, err)
	f.put(layout.BackupsAccess, string(setting))
	f.put(layout.Backups, string(setting))
	require.Equal(t, []int{0, 1}, f.imagesOfARound())
	store.Sweep(nil)
	require.FileExists(t, store.File("shop", copies["shop"].Blobs[0].Digest))
	require.NoFileExists(t, store.File("blog", copies["blog"].Blobs[0].Digest))
}

func TestAnUploadOfImagesGivesWayToAChange(t *testing.T) {
	f := newFixture(t)
	f.gathering = time.Millisecond
	f.deployPulled("shop")
	f.Call = func(ctx context.Context, r transfer.Request) (transfer.Reply, error) {
		reply, err := f.call(ctx, r)
		if r.Cluster == nil || !bytes.Contains(r.Cluster.File, []byte(`"images"`)) {
			return reply, err
		}
		f.join("n1") // which changes nothing that is saved
		require.True(t, clock.Sleep(ctx, 300*time.Millisecond), "it goes on")
		f.deployPulled("blog")
		require.False(t, clock.Sleep(ctx, time.Minute), "it gives way")
		return transfer.Reply{}, ctx.Err()
	}
	require.Equal(t, []int{0, 1}, f.imagesOfARound())
	require.False(t, f.isCompared)
	require.Empty(t, f.findings, "that is no failure")

	f.Call = f.call
	require.Equal(t, []int{0, 2}, f.imagesOfARound())
}

func TestAnImageOfTwoGroupsCountsOnce(t *testing.T) {
	e := export{blobs: blobstore.Store{Root: local.Root(t.TempDir())}}
	e.Groups = map[string]savedcluster.Group{}
	digest := fmt.Sprintf("%x", sha256.Sum256(nil))
	wanted := []wantedImage{{group: "blog"}, {group: "shop"}}
	for _, w := range wanted {
		require.NoError(t, blobstore.Write(e.blobs.File(w.group, digest), digest, bytes.NewReader(nil)))
		require.NoError(t, e.blobs.AddImage(w.group, savedcluster.Image{Key: w.key(), Blobs: []project.Blob{{Digest: digest}}}))
	}
	r := e.addImages(wanted, []string{wanted[0].key(), wanted[1].key()})
	require.Len(t, r.Keys, 2)
	require.Equal(t, 1, r.Count)
}
