//go:build !client

package clustersaver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file reads what is saved. Below layout.Reserved it asks only for keys that it names, so a new key stays out.

const (
	// Kubernetes keeps its CAs and its token in two secrets. Its group would start a kubelet without them.
	kubernetesGroup = "kubernetes"
	kubernetesCA    = "kubernetes-ca"
	kubernetesJoin  = "kubernetes-join"
)

// configuration has the keys whose change may change what is saved.
func configuration() (ranges []keyspace.Range) {
	for _, row := range layout.Table() {
		switch {
		case row.Saving == layout.NotSaved, row.Saving == layout.Attached:
		case row.IsPrefix():
			ranges = append(ranges, keyspace.Prefix(row.Key))
		default:
			ranges = append(ranges, keyspace.Range{Key: row.Key})
		}
	}
	return ranges
}

// An export reads the store as it was at one revision.
type export struct {
	store    *clientv3.Client
	revision int64
	blobs    blobstore.Store

	savedcluster.Cluster
}

// errDamaged is a fault of one item.
var errDamaged = errors.New("the store has lost or damaged its definition; deploy it again")

func (e *export) each(ctx context.Context, r keyspace.Range, use func(key string, value []byte)) error {
	_, err := mirror.Read(ctx, e.store, r, e.revision, func(kv *mvccpb.KeyValue) error {
		use(string(kv.Key), kv.Value)
		return nil
	})
	return err
}

// get returns nil for a key that does not exist.
func (e *export) get(ctx context.Context, key string) (value []byte, err error) {
	err = e.each(ctx, keyspace.Range{Key: key}, func(_ string, found []byte) { value = found })
	return value, err
}

func (e *export) run(ctx context.Context) error {
	for _, step := range []func(context.Context) error{e.readSettings, e.readUpgrades, e.readNodes, e.readSecrets, e.readCopied, e.readGroups, e.readEvents, e.readEntries} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (e *export) readSettings(ctx context.Context) error {
	read, err := registry.ReadKeys(ctx, e.store, keyspace.AtRevision(e.revision))
	if err != nil {
		return err
	}
	s := read.Settings
	s.Replicas, s.Reserved, s.TakenOver = nil, nil, time.Time{}
	e.Settings, _ = json.Marshal(s) // no field can fail
	e.CAs = read.Trust.CAs
	notifications, err := e.get(ctx, layout.NotificationSettings)
	if err != nil {
		return err
	}
	if json.Valid(notifications) { // package notify takes anything else for no settings
		e.Notifications = notifications
	}
	followed, err := following.ReadCopy(ctx, e.store, false, keyspace.AtRevision(e.revision))
	if err != nil {
		return err
	}
	e.Following = followed.Lasting()
	spec, err := e.get(ctx, layout.KubernetesSpec)
	e.HasKubernetes = spec != nil
	return err
}

func (e *export) readUpgrades(ctx context.Context) error {
	orders, err := upgrades.OrdersKey.Read(ctx, e.store, keyspace.AtRevision(e.revision), keyspace.Stale())
	if lasting := orders.Value.Lasting(); lasting.OrdersReboots() || lasting.Declared.String() != "" {
		e.Upgrades, _ = json.Marshal(lasting) // no field can fail
	}
	return err
}

func (e *export) readNodes(ctx context.Context) error {
	return e.each(ctx, keyspace.Prefix(layout.Nodes), func(_ string, value []byte) {
		var n registry.Node
		if json.Unmarshal(value, &n) == nil {
			e.Nodes = append(e.Nodes, savedcluster.Node{Name: n.Name, Address: n.Address, MachineID: n.MachineID, Labels: n.Labels, Granted: n.Granted, IsReplica: n.Replica})
		}
	})
}

func (e *export) readSecrets(ctx context.Context) error {
	e.Secrets = map[string]json.RawMessage{}
	return e.each(ctx, keyspace.Prefix(layout.SecretValues), func(key string, value []byte) {
		switch name := strings.TrimPrefix(key, layout.SecretValues); {
		case name == kubernetesCA, name == kubernetesJoin:
			e.HasKubernetes = true
		case json.Valid(value):
			e.Secrets[name] = value
		default:
			e.Gaps = append(e.Gaps, fmt.Sprintf("it lacks the secret %s, which is damaged; delete it and set it again", name))
		}
	})
}

func (e *export) readCopied(ctx context.Context) error {
	for _, row := range layout.Table() {
		if row.Saving != layout.Copied {
			continue
		}
		values, _ := e.CopyOf(row)
		*values = map[string]json.RawMessage{}
		err := e.each(ctx, keyspace.Prefix(row.Key), func(key string, value []byte) {
			if json.Valid(value) {
				(*values)[strings.TrimPrefix(key, row.Key)] = value
			} else if row.Key == layout.VolumeKeys { // a damaged revocation is no gap, because the nodes skip it too
				e.Gaps = append(e.Gaps, fmt.Sprintf("it lacks the key of a volume, because %s is damaged; delete that", key))
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (e *export) readEvents(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, keyspace.Timeout)
	defer cancel()
	all, _, err := events.List(ctx, e.store, keyspace.AtRevision(e.revision), keyspace.Stale())
	if err != nil || len(all) == 0 {
		return err
	}
	e.Events, err = json.Marshal(all)
	return err
}

func (e *export) readGroups(ctx context.Context) error {
	m := records.New()
	for _, prefix := range []string{layout.Specs, layout.GroupRollouts, layout.Nodes, layout.Places, layout.Owed, layout.Pauses} {
		err := e.each(ctx, keyspace.Prefix(prefix), func(key string, value []byte) {
			m.Put(key, value, e.revision, false) // which ignores what it cannot read
			isOfGroup := prefix == layout.Specs || prefix == layout.GroupRollouts
			if isOfGroup && !json.Valid(value) {
				e.noteDamaged(strings.TrimPrefix(key, prefix))
			}
		})
		if err != nil {
			return err
		}
	}
	e.Groups, e.Applied = map[string]savedcluster.Group{}, map[string]json.RawMessage{}
	e.Paused = slices.Sorted(maps.Keys(m.Pauses))
	for _, name := range slices.Sorted(maps.Keys(m.Groups)) {
		applied, err := e.get(ctx, string(keys.Applied(name)))
		if err != nil {
			return err
		}
		if json.Valid(applied) {
			e.Applied[name] = applied
		}
		r := toSave(m.Groups[name], m.Rollouts[name])
		if r.Digest == "" || e.HasKubernetes && name == kubernetesGroup {
			continue
		}
		g, err := e.readGroup(ctx, name, r)
		if errors.Is(err, errDamaged) {
			e.noteDamaged(name)
			continue
		}
		if err != nil {
			return err
		}
		g.Former, g.Places = formerNames(m.Groups, name), m.PlacesOf(name, r)
		g.Blobs = e.obtain(ctx, name, g.Blobs)
		e.Groups[name] = g
	}
	return nil
}

func (e *export) noteDamaged(group string) {
	e.Gaps = append(e.Gaps, fmt.Sprintf("it lacks %s, because %v", group, errDamaged))
}

// toSave returns the last revision that was done. A first revision that has failed with data of its own has none before it.
func toSave(g rollout.Group, state rollout.Rollout) rollout.Revision {
	r := state.Stable
	if r.Digest == "" && state.Phase == rollout.Paused {
		r = state.Target
	}
	if kept, exists := records.KeepLocks(g).Find(r.Number); exists {
		r.Routes = kept.Routes
	}
	return r
}

func formerNames(groups map[string]rollout.Group, name string) (names []string) {
	for current := name; ; {
		former := ""
		for _, r := range groups[current].Revisions {
			if from, isRename := strings.CutPrefix(r.Note, records.RenamedFrom); isRename {
				former = from
			}
		}
		if former == "" || former == name || slices.Contains(names, former) {
			return names
		}
		names, current = append(names, former), former
	}
}

func (e *export) readGroup(ctx context.Context, name string, r rollout.Revision) (g savedcluster.Group, err error) {
	g.Revision, _ = json.Marshal(r) // it was JSON before
	g.Document, err = e.require(ctx, string(keys.Document(name, r.Digest)))
	if err != nil || !g.IsApplication() {
		return g, err
	}
	m, err := project.ParseManifest(g.Document)
	if err != nil || registry.CheckName(name) != nil {
		return g, errDamaged
	}
	ids := []string{savedcluster.Salt, m.Source}
	for _, entry := range m.Services {
		ids, g.Blobs = append(ids, entry.DefinitionID), append(g.Blobs, entry.Blobs...)
	}
	g.Blobs = slices.Compact(slices.Sorted(slices.Values(g.Blobs)))
	if savedcluster.CheckBlobs(map[string][]string{name: g.Blobs}) != nil { // a deployer has written them
		return g, errDamaged
	}
	g.Definitions, g.Passwords = map[string][]byte{}, map[string][]byte{}
	for _, id := range ids {
		g.Definitions[id], err = e.require(ctx, string(keys.Definition(name, id)))
		if err != nil {
			return g, err
		}
	}
	for _, route := range r.Routes {
		if id := route.Login.ID; id != "" {
			g.Passwords[id], err = e.get(ctx, string(keys.Password(name, id))) // without it the site stays locked
		}
		if err != nil {
			return g, err
		}
	}
	maps.DeleteFunc(g.Passwords, func(_ string, hash []byte) bool { return hash == nil })
	text, err := e.get(ctx, string(keys.Terms(name)))
	var terms project.Terms
	_ = json.Unmarshal(text, &terms) // an earlier release has stored none
	g.Cause = terms.Causes[r.Number]
	return g, err
}

func (e *export) require(ctx context.Context, key string) ([]byte, error) {
	value, err := e.get(ctx, key)
	if err == nil && value == nil {
		return nil, errDamaged
	}
	return value, err
}

// obtain returns the blobs that this replica has, or gets from another.
func (e *export) obtain(ctx context.Context, group string, digests []string) []string {
	files := map[string]bool{}
	for _, digest := range digests {
		files[e.blobs.File(group, digest)] = true
	}
	if e.blobs.Copy(ctx, files) == nil {
		return digests
	}
	e.Gaps = append(e.Gaps, fmt.Sprintf("it lacks an image or files of %s, which no replica that is up has; deploy it again", group))
	return slices.DeleteFunc(digests, func(digest string) bool {
		_, err := os.Stat(e.blobs.File(group, digest))
		return err != nil
	})
}
