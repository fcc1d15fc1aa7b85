//go:build full

package clustertest_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kv/snapshot"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// destroy leaves nothing of a node.
func destroy(n *node) {
	n.PowerOff()
	n.Partition()
	n.MustRun("rm", "-r", "var", "etc", "run")
}

// awaitBackup waits until the backups in a directory have all that the store has now.
func awaitBackup(t *testing.T, replica *node, dir string) {
	t.Helper()
	now, err := replica.Store().Get(deadline(t), "/")
	require.NoError(t, err)
	clustertest.Eventually(t, func() error {
		output, err := replica.Run("kvctl", "backup", "list", dir, "-w", "json")
		var ranges []snapshot.Range
		_ = json.Unmarshal([]byte(output), &ranges) // an error leaves none
		for _, r := range ranges {
			if r.To.Revision >= now.Header.Revision {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("no backup has revision %d: %s", now.Header.Revision, output))
	})
}

// enableGroups gives a node the programs that applying a config runs.
func enableGroups(t *testing.T, n *node) {
	systemctl, err := exec.LookPath("systemctl")
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(n.Root.Path("/usr/bin"), 0o755))
	require.NoError(t, os.Symlink(systemctl, n.Root.Path("/usr/bin/systemctl")))
	require.NoError(t, os.Symlink("/bin/true", n.Root.Path("/usr/bin/systemd-run")))
}

// setMotd rolls a file out to the nodes with role=web.
func setMotd(replica *node, text string) {
	replica.WriteFile("/web.bu", "variant: fcos\nversion: 1.5.0\nstorage:\n  files:\n  - path: /etc/motd\n    contents: {inline: "+text+"}\n")
	replica.MustRun("nodectl", "group", "set", "web", "-f", "web.bu", "--selector", "role=web", "--settle", "0s")
}

// TestEveryReplicaIsDestroyed rebuilds a cluster on blank nodes, at addresses that no survivor knows.
func TestEveryReplicaIsDestroyed(t *testing.T) {
	t.Parallel()
	identity, err := age.GenerateX25519Identity() //nolint:staticcheck // such keys are in use
	require.NoError(t, err)
	c, vault := clustertest.New(t), t.TempDir()
	blank := func() *node { // all have one config, so each backs up its own store until it joins
		n := c.Add()
		n.WriteFile("/etc/corebox/kvd.env", "KVD_BACKUP_URL="+vault+"\nKVD_BACKUP_LOG_INTERVAL=500ms\nKVD_BACKUP_RECIPIENTS="+identity.Recipient().String()+"\n")
		enableGroups(t, n)
		n.PowerOn()
		return n
	}
	first := blank()
	first.MustRun("nodectl", "init", "--replicas", "3")
	replicas, watchers := []*node{first, blank(), blank()}, []*node{blank(), blank()}
	for _, n := range replicas[1:] {
		n.MustRun("nodectl", "join", first.MustRun("nodectl", "ticket"))
	}
	for _, n := range watchers {
		n.MustRun("nodectl", "join", first.MustRun("nodectl", "ticket", "--label", "role=web"))
		n.WriteFile("/etc/corebox/services.d/web.conf", "PORT=80\nCHECK=none\n")
	}
	setMotd(first, "before")
	first.MustRun(setSecret("db-password", "hunter2", "--selector", "role=web")...)
	put(t, watchers[0], "/shop/colour", "blue")
	awaitBackup(t, first, vault)

	for _, n := range replicas {
		destroy(n)
	}
	watchers[1].PowerOff() // which loses its secrets
	watchers[1].PowerOn()
	awaitPhase(t, watchers[0], "partitioned")

	heir := blank()
	heir.WriteFile("/key.txt", identity.String())
	refused(t, heir, "identity", "nodectl", "init", "--from-backup", vault)
	heir.MustRun("nodectl", "init", "--from-backup", vault, "--identity", "key.txt")

	for _, n := range watchers {
		awaitPhase(t, n, "connected")
		await(t, n, "blue", "kvctl", "get", "/shop/colour")
		awaitFile(t, n, "/etc/motd", "before")
		awaitSecret(t, n, "db-password", "hunter2")
		await(t, heir, n.Name+" "+n.Address.String()+" healthy watcher", "nodectl", "nodes")
		if _, err := os.Stat(n.Root.Path(local.SignerFile)); err == nil {
			t.Errorf("%s got the CA's key", n.Name)
		}
	}
	resolves(t, heir, "web.service.corebox", watchers[0].Address, watchers[1].Address)
	refused(t, heir, "permission denied", anonymous("get", "/corebox/cluster/secrets/ca")...)

	// The cluster goes on: with new replicas, one of them under a lost name, and with changes.
	second, third := blank(), blank()
	second.MustRun("nodectl", "join", heir.MustRun("nodectl", "ticket"), "--name", "n2")
	third.MustRun("nodectl", "join", heir.MustRun("nodectl", "ticket"))
	c.AwaitVoters(watchers[0], 3)
	setMotd(second, "after")
	third.MustRun(setSecret("db-password", "changed")...)
	for _, n := range watchers {
		awaitFile(t, n, "/etc/motd", "after")
		awaitSecret(t, n, "db-password", "changed")
	}
}

func TestKvctlSparesTheClustersKeys(t *testing.T) {
	t.Parallel()
	a := clustertest.Start(t, 1).Nodes[0]
	const ca = "/corebox/cluster/secrets/ca"
	before := a.MustRun("kvctl", "get", ca)
	put(t, a, "/app/key", "value")
	for _, args := range [][]string{{"--prefix", ""}, {"--prefix", "/"}, {"--prefix", "/corebox/"}, {"--from-key", "/corebox/cluster/s"}, {"--range", "/b", "/d"}} {
		refused(t, a, "the cluster's own keys", append([]string{"kvctl", "del"}, args...)...)
	}
	refused(t, a, "the cluster's own keys", "sh", "-c", `printf '\n\ndel --prefix /\n\n' | kvctl txn`)
	a.WriteFile("/keys", `{"key":"`+ca+`","value":"other"}`+"\n"+`{"key":"/app/imported","value":"yes"}`+"\n")
	await(t, a, "skipped 1 key(s)", "sh", "-c", "kvctl import <keys 2>&1")
	mirror := a.Command("kvctl", "make-mirror", "--prefix", "/other", "--no-dest-prefix", "--dest-cacert", a.Root.Path(local.CAFile),
		"--dest-cert", a.Root.Path(local.OperatorFile), "--dest-key", a.Root.Path(local.OperatorFile), "https://127.0.0.1:2379")
	put(t, a, "/other"+ca, "other")
	put(t, a, "/other/zone", "mirrored")
	require.NoError(t, a.Start(mirror))
	await(t, a, "mirrored", "kvctl", "get", "/zone")
	require.NoError(t, mirror.Process.Signal(syscall.SIGTERM))
	require.NoError(t, mirror.Wait())
	await(t, a, "2", "kvctl", "del", "--prefix", "/app/")
	if after := a.MustRun("kvctl", "get", ca); after != before {
		t.Fatal("the CA was replaced")
	}

	// When it is told to, the loss is reported, and the remedy works with the default backups.
	backups := a.Root.Path("/var/lib/kvd-backups")
	put(t, a, "/app/key", "kept")
	awaitBackup(t, a, backups)
	good, err := a.Store().Get(deadline(t), "/")
	require.NoError(t, err)
	a.MustRun("sh", "-c", "kvctl import --cluster-keys <keys")
	await(t, a, "state damaged: the store has lost the cluster's keys ("+ca+" is invalid)", "nodectl", "cluster")
	a.MustRun("kvctl", "del", "--prefix", "/corebox/cluster/")
	refused(t, a, "nodectl init --from-backup", "nodectl", "nodes")
	awaitBackup(t, a, backups)
	refused(t, a, "--set-aside", "nodectl", "init", "--from-backup", backups)
	refused(t, a, "choose an earlier state", "nodectl", "init", "--from-backup", backups, "--set-aside")
	a.MustRun("nodectl", "init", "--from-backup", backups, "--set-aside", "--to-revision", fmt.Sprint(good.Header.Revision))
	await(t, a, "n1 10.77.0.1 healthy voter", "nodectl", "nodes")
	await(t, a, "kept", "kvctl", "get", "/app/key")
}
