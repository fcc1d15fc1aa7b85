package join

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/kv/server"
	"github.com/corebox-os/corebox/pkg/kv/snapshot"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	// restoredDir is where a restored store waits until the node has the cluster's policy.
	restoredDir = dataDir + ".restored"
	// unpackedDir is where it is until it is complete. Nothing depends on what is there.
	unpackedDir = dataDir + ".unpacked"
	// revisionBump makes the watches of the survivors start over.
	revisionBump = 1_000_000_000
)

// Restore makes this node the only replica of the cluster in a backup. A member of that cluster
// keeps its identity, and needs o.SetAside. Without that, it finishes an interrupted
// attempt that had been committed.
func (h Host) Restore(ctx context.Context, b Backup, o Options) error {
	return h.locked(ctx, func() error {
		s, err := h.Root.State()
		switch {
		case errors.Is(err, local.ErrAlone):
			err = h.checkOwnStore(ctx, o)
		case err != nil:
		case h.exists(takeoverFile) && !o.SetAside:
			h.Log.Warn("finishing an earlier restore")
			return h.repeat(ctx, s, o)
		case !o.SetAside:
			err = errors.New("this node is already in a cluster: to take that back to the backup, add --set-aside, which keeps the present store on disk")
		default:
			err = checkRepeat(s, o)
		}
		if err := cmp.Or(err, checkClock(), h.Conflict()); err != nil {
			return err
		}
		return h.restore(ctx, s, b, o)
	})
}

func (h Host) checkOwnStore(ctx context.Context, o Options) error {
	if o.SetAside {
		return nil
	}
	return h.inspectStore(ctx, func(ctx context.Context, store *clientv3.Client) error {
		n, err := countOwn(ctx, store)
		if n > 0 {
			return fmt.Errorf("this node's store has %d key(s), and the backup will replace it: add --set-aside, which keeps the old store on disk", n)
		}
		return err
	})
}

// restore takes the state of a member, or the zero state. An interrupted attempt may have made
// that state depend on restoredDir, so it stays until the backup has been read.
func (h Host) restore(ctx context.Context, s local.State, b Backup, o Options) error {
	if err := h.removeDirs(unpackedDir); err != nil {
		return err
	}
	var grant authority.Grant
	peers := []string{"https://localhost:2380"} // until the takeover
	restored, err := b.restore(ctx, snapshot.Options{
		Member: server.Config{
			Dir: h.Root.Path(unpackedDir), Name: "restored", PeerURLs: peers, InitialCluster: map[string][]string{"restored": peers},
			Token: rand.Text(), // for a cluster ID that no earlier replica has
		},
		Bump: revisionBump,
		Inspect: func(keys snapshot.Keys) error {
			old, err := readCluster(keys)
			if err != nil {
				return err
			}
			s, grant, err = h.inherit(ctx, s, old, o)
			return err
		},
	})
	if err != nil {
		return err
	}
	if err := h.discardRestored(); err != nil {
		return err
	}
	if err := os.Rename(h.Root.Path(unpackedDir), h.Root.Path(restoredDir)); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(filepath.Dir(h.Root.Path(restoredDir))); err != nil {
		return err
	}
	h.Log.Info("restored " + restored)
	return h.takeOver(ctx, s, takeover{Grant: grant, Subnet: o.Subnet})
}

// discardRestored removes what an interrupted attempt has left.
func (h Host) discardRestored() error {
	if err := h.remove(takeoverFile); err != nil {
		return err
	}
	return h.removeDirs(restoredDir)
}

// removeDirs removes the directories whose paths begin with prefix.
func (h Host) removeDirs(prefix string) error {
	left, _ := filepath.Glob(h.Root.Path(prefix) + "*") // the pattern is valid
	for _, dir := range left {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	return nil
}

// An oldCluster is what a backup says about its cluster.
type oldCluster struct {
	settings registry.Settings
	known    authority.Testimony
	nodes    map[string]registry.Node
}

func readCluster(keys snapshot.Keys) (oldCluster, error) {
	values, err := keys(layout.Root)
	if err != nil {
		return oldCluster{}, err
	}
	described, keysErr := registry.DecodeKeys(values)
	ca, caErr := registry.DecodeCA(values[layout.CAKeys])
	err = cmp.Or(keysErr, caErr)
	if damage, ok := errors.AsType[*registry.DamageError](err); ok {
		return oldCluster{}, fmt.Errorf("%w (%s %s): if those keys were deleted, choose an earlier state with --to-time or --to-revision; "+
			"'kvctl backup list' shows the states, and the stores for --store-id", errNoCluster, damage.Key, damage.Problem)
	}
	if err != nil {
		return oldCluster{}, err
	}
	old := oldCluster{described.Settings, authority.Testimony{Trust: described.Trust, CA: ca}, map[string]registry.Node{}}
	for key, value := range values {
		if !strings.HasPrefix(key, layout.Nodes) {
			continue
		}
		var n registry.Node
		if err := json.Unmarshal(value, &n); err != nil {
			return old, fmt.Errorf("cannot decode %s of the backup: %w", key, err)
		}
		old.nodes[n.Name] = n
	}
	return old, nil
}

// inherit decides as which node, and with which trust, this one takes the cluster over.
func (h Host) inherit(ctx context.Context, s local.State, old oldCluster, o Options) (_ local.State, g authority.Grant, err error) {
	if err := cmp.Or(checkStopped(ctx, old.settings.Replicas), checkStopped(ctx, s.Replicas)); err != nil {
		return s, g, err
	}
	s.Subnet = cmp.Or(o.Subnet, s.Subnet)
	if s.Node.ID == "" {
		return h.inheritAsNew(s, old, o)
	}
	own, err := h.Testimony()
	if err != nil {
		return s, g, err
	}
	known, _, err := authority.Merge(old.known, own, time.Now())
	if errors.As(err, new(*registry.DamageError)) {
		return s, g, errors.New("the backup has another CA than this node: choose an earlier state if that was overwritten, or run 'sudo nodectl leave --force' first")
	}
	if err != nil {
		return s, g, err
	}
	g, err = soleGrant(moved(s), old.settings, known)
	return s, g, err
}

func (h Host) inheritAsNew(s local.State, old oldCluster, o Options) (_ local.State, g authority.Grant, err error) {
	own, err := chooseAddress(o.Subnet, slices.Collect(maps.Values(old.settings.Replicas)))
	if err != nil {
		return s, g, err
	}
	s.Interface = own.link
	name := cmp.Or(o.Name, h.defaultName())
	predecessor, taken := old.nodes[name]
	if taken && !predecessor.Replica && !predecessor.Lost && old.settings.Reserved[name] != registry.Lost {
		return s, g, fmt.Errorf("the name %s is that of a watcher, which may have survived: choose another with --name", name)
	}
	key, err := h.key()
	if err != nil {
		return s, g, err
	}
	now := time.Now()
	heir := registry.Node{
		Name: name, Address: own.address, Labels: o.Labels, Granted: o.Labels, Admitted: true, Joined: now.UTC().Truncate(time.Second),
		MachineID: h.machineID(), KeySerial: max(old.known.Trust.Serial, now.UnixMilli()),
	}
	if len(o.Labels) == 0 {
		heir.Labels, heir.Granted, heir.Declared = predecessor.Labels, predecessor.Granted, predecessor.Declared
	}
	heir.ID, err = pki.KeyID(&key.PublicKey)
	if err != nil {
		return s, g, err
	}
	g, err = soleGrant(heir, old.settings, old.known)
	return s, g, err
}
