//go:build full

package helper_test

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestTheClusterSavesItself(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	n := v.newLab().first
	store := n.Store()
	n.WriteFile("/shop/Dockerfile", "FROM 127.0.0.1:5000/app:1\nCOPY Dockerfile /\n")
	n.says(n.deploy("shop", "services: {web: {build: ., command: sleep 9999}}"))
	n.sh("nodectl ticket")
	restic := "RESTIC_PASSWORD=" + clusterPassword + " " + v.restic + " --no-cache --retry-lock 1m -q -r " + v.dir + "/" + savedcluster.Name + " "
	latest := func() (savedcluster.Cluster, string) {
		text := n.sh(restic + "--no-lock dump latest " + savedcluster.ClusterPath)
		c, err := savedcluster.Decode(strings.NewReader(text))
		require.NoError(t, err)
		return c, text
	}

	t.Log("it is saved when the command returns, with its image and without its keys")
	n.says(v.setting()+"--no-backup --keep last=1", "the cluster itself: saved in "+v.dir+"/_cluster on n1", "nodectl install --restore")
	c, text := latest()
	blobs := c.Groups["shop"].Blobs
	require.NotEmpty(t, blobs)
	for _, digest := range blobs {
		n.says(restic+"--no-lock dump latest /blobs/"+digest+" | sha256sum", digest)
	}
	require.NotContains(t, text, "PRIVATE KEY")
	require.NotContains(t, text, clusterPassword)
	require.Empty(t, c.Entries)

	t.Log("a change is saved within a minute")
	began := time.Now()
	n.sh("echo value | nodectl secret set key --all")
	n.await("by=deploy", restic+"--no-lock snapshots --json")
	require.Less(t, time.Since(began), time.Minute)
	c, _ = latest()
	require.Contains(t, c.Secrets, "key")

	t.Log("the schedule saves it too, and old snapshots expire")
	for _, day := range []string{"01", "02"} {
		n.sh(restic + "backup --host _cluster --time '2020-01-" + day + " 00:00:00' --tag cluster,by=schedule,cluster=" + c.ID + " shop")
	}
	var record savedcluster.Record
	clustertest.Eventually(t, func() error {
		reply, err := store.Get(t.Context(), layout.SavedRecords+"n1")
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(reply.Kvs[0].Value, &record))
		if !record.Time.Equal(c.Time) {
			return errors.New("the save is not recorded")
		}
		return nil
	})
	record.Scheduled, record.Checked = began.AddDate(0, 0, -2), time.Time{}
	value, err := json.Marshal(record)
	require.NoError(t, err)
	_, err = store.Put(t.Context(), layout.SavedRecords+"n1", string(value))
	require.NoError(t, err)
	n.await("3", restic+"--no-lock snapshots --json | grep -o short_id | wc -l")
	var all []transfer.Snapshot
	require.NoError(t, json.Unmarshal([]byte(n.sh(restic+"--no-lock snapshots --json --tag by=schedule")), &all))
	require.Len(t, all, 1)
	require.WithinDuration(t, time.Now(), all[0].Time, time.Hour)

	t.Log("a damaged image fails the trial, and its snapshot is not chosen")
	blob := n.Root.Path(project.BlobDir + "/shop/" + blobs[0])
	require.NoError(t, os.Remove(blob)) // the engine has a link to it
	require.NoError(t, os.WriteFile(blob, []byte("damaged"), 0o600))
	n.refuses(v.setting()+"--no-backup --keep last=1", "the setting is stored, but n1 cannot save the cluster itself", "failed its trial restore")
	n.says("appctl backups", "the last attempt to save it")
	var listed []transfer.Snapshot
	require.NoError(t, json.Unmarshal([]byte(n.sh(restic+"--no-lock snapshots --json")), &listed))
	chosen, err := savedcluster.Choose(listed, "")
	require.NoError(t, err)
	require.Equal(t, all[0].ID, chosen.ID)

	t.Log("the good snapshot brings the image back, and nothing is written to the destination")
	require.NoError(t, os.Remove(blob))
	access, err := store.Get(t.Context(), layout.BackupsAccess)
	require.NoError(t, err)
	var setting project.ClusterBackup
	require.NoError(t, json.Unmarshal(access.Kvs[0].Value, &setting))
	n.says("appctl backups --off --yes")
	list := "find " + v.dir + " | sort | xargs stat -c '%n %Y'"
	before := n.sh(list)
	load := transfer.Request{Verb: transfer.LoadBlobs, Services: savedcluster.Services(setting), Snapshot: chosen.ID, Blobs: map[string][]string{"shop": blobs, "copy": blobs}}
	require.NoError(t, n.transfer(load))
	for _, group := range []string{"shop", "copy"} {
		n.says("sha256sum <"+n.Root.Path(project.BlobDir+"/"+group+"/"+blobs[0]), blobs[0])
	}
	load.Blobs = map[string][]string{"shop": {strings.Repeat("0", 64)}}
	require.ErrorContains(t, n.transfer(load), "has no intact file")
	require.Equal(t, before, n.sh(list))
}

// transfer makes one request of the node's helper process.
func (n *node) transfer(request transfer.Request) error {
	helper := n.Command(slices.Concat([]string{"box"}, helpercall.HelperArgs(), []string{project.TransferVerb, project.ProxyGroup})...)
	out, err := helper.StdoutPipe()
	require.NoError(n.t, err)
	in, err := helper.StdinPipe()
	require.NoError(n.t, err)
	require.NoError(n.t, n.Start(helper))
	client := transfer.NewClient(n.t.Context(), func(_, text string) { n.t.Log(text) })
	_, failure := client.Open(n.Name, struct {
		io.Reader
		io.WriteCloser
	}{out, in}).Call(request)
	client.Close()
	require.NoError(n.t, helper.Wait())
	return failure
}
