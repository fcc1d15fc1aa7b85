// Package following reads and writes the keys of `nodectl follow`, whose values package gitsource defines.
// The command, the list of problems, a recovery and package gitsync on the replicas call it.
package following

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// ErrChanged says that nothing was written, because somebody else has written first.
var ErrChanged = errors.New("the settings or the state of 'nodectl follow' have changed meanwhile; repeat the command")

// A Snapshot is the keys at one revision of the store.
type Snapshot struct {
	gitsource.Record
	Details  gitsource.Details // see ReadDetails
	Revision int64

	written map[string]int64 // the revision of each key
}

// Read needs a quorum.
func Read(ctx context.Context, store clientv3.KV) (Snapshot, error) {
	reply, err := keys.Commit(ctx, store, nil, clientv3.OpGet(layout.Follow, clientv3.WithPrefix()))
	if err != nil {
		return Snapshot{}, fmt.Errorf("cannot read what the cluster follows: %w", err)
	}
	s := decode(reply.Responses[0].GetResponseRange().Kvs)
	s.Revision = reply.Header.Revision
	if s.Settings.URL == "" {
		return s, nil
	}
	recovery, err := keys.Rehearsal.Read(ctx, store, keyspace.Stale())
	s.IsRehearsal = recovery.Value.IsRehearsal
	return s, err
}

// ReadDetails adds those of the snapshot's revision. It fails for every role but operator.
func (s *Snapshot) ReadDetails(ctx context.Context, store clientv3.KV) error {
	value, err := keys.Get(ctx, store, layout.FollowDetails, clientv3.WithRev(s.Revision))
	if err != nil || value == nil {
		return err
	}
	return json.Unmarshal(value, &s.Details)
}

// ReadCopy is Read in one request, with options.
func ReadCopy(ctx context.Context, store clientv3.KV, isRehearsal bool, options ...clientv3.OpOption) (gitsource.Record, error) {
	reply, err := store.Get(ctx, layout.Follow, append([]clientv3.OpOption{clientv3.WithPrefix()}, options...)...)
	if err != nil {
		return gitsource.Record{}, fmt.Errorf("cannot read what the cluster follows: %w", err)
	}
	r := decode(reply.Kvs).Record
	r.IsRehearsal = isRehearsal
	return r, nil
}

// decode takes a damaged value for an absent one. Half of the settings could lack the signers.
func decode(kvs []*mvccpb.KeyValue) Snapshot {
	s := Snapshot{written: map[string]int64{}}
	for _, kv := range kvs {
		s.written[string(kv.Key)] = kv.ModRevision
		switch string(kv.Key) {
		case layout.FollowSettings:
			s.Settings = decoded[gitsource.Settings](kv.Value)
		case layout.FollowState:
			s.State = decoded[gitsource.State](kv.Value)
		case layout.FollowLeader:
			s.Leader = string(kv.Value)
		}
	}
	return s
}

type value interface {
	gitsource.Settings | gitsource.State | gitsource.Details
}

func decoded[T value](text []byte) T {
	var whole, zero T
	if json.Unmarshal(text, &whole) != nil {
		return zero
	}
	return whole
}

func put[T value](key string, v T) clientv3.Op {
	text, _ := json.Marshal(v) // no field can fail
	return clientv3.OpPut(key, string(text))
}

// Unchanged returns the conditions that some keys are as the snapshot has them.
func (s Snapshot) Unchanged(names ...string) (conditions []clientv3.Cmp) {
	for _, name := range names {
		conditions = append(conditions, keys.Unchanged(name, s.written[name]))
	}
	return conditions
}

func commit(ctx context.Context, store clientv3.KV, conditions []clientv3.Cmp, ops ...clientv3.Op) error {
	reply, err := keys.Commit(ctx, store, conditions, ops...)
	if err != nil {
		return fmt.Errorf("cannot store what the cluster follows: %w", err)
	}
	if !reply.Succeeded {
		return ErrChanged
	}
	return nil
}

// SetSettings replaces those of the snapshot.
func (s Snapshot) SetSettings(ctx context.Context, store clientv3.KV, next gitsource.Settings) error {
	return commit(ctx, store, s.Unchanged(layout.FollowSettings), put(layout.FollowSettings, next))
}

// End deletes the settings and the state. From then on, no replica stores a revision for a commit.
func (s Snapshot) End(ctx context.Context, store clientv3.KV) error {
	deletions := []clientv3.Op{clientv3.OpDelete(layout.FollowSettings), clientv3.OpDelete(layout.FollowState), clientv3.OpDelete(layout.FollowDetails)}
	return commit(ctx, store, s.Unchanged(layout.FollowSettings), deletions...)
}

// Fence returns the conditions of all that the snapshot's leader writes.
func (s Snapshot) Fence() []clientv3.Cmp {
	return s.Unchanged(layout.FollowSettings, layout.FollowLeader)
}

// SetState is for the snapshot's leader.
func (s Snapshot) SetState(ctx context.Context, store clientv3.KV, state gitsource.State, details gitsource.Details) error {
	return commit(ctx, store, s.Fence(), put(layout.FollowState, state), put(layout.FollowDetails, details))
}

// Restore stores what a lost cluster has followed, unless this one follows something already.
func Restore(ctx context.Context, store clientv3.KV, saved gitsource.Record) error {
	if saved.Settings.URL == "" {
		return nil
	}
	secrets, err := SecretVersions(ctx, store)
	if err != nil {
		return err
	}
	for name := range saved.State.Attempt.Variables { // a restored secret has a new version, which must not begin another attempt
		saved.State.Attempt.Variables[name] = secrets[name]
	}
	err = commit(ctx, store, Snapshot{}.Unchanged(layout.FollowSettings), put(layout.FollowSettings, saved.Settings), put(layout.FollowState, saved.State))
	if errors.Is(err, ErrChanged) {
		return nil
	}
	return err
}

// Credential returns the value of the secret that the settings name, or nil if they name none.
func Credential(ctx context.Context, store clientv3.KV, settings gitsource.Settings) ([]byte, error) {
	if settings.Secret == "" {
		return nil, nil
	}
	text, err := keys.Get(ctx, store, layout.SecretValues+settings.Secret)
	if err != nil {
		return nil, fmt.Errorf("cannot read the repository's secret: %w", err)
	}
	var s secret.Secret
	if json.Unmarshal(text, &s) != nil {
		return nil, ErrNoSecret
	}
	return s.Value, nil
}

// ErrNoSecret does not repeat the name, because somebody may have typed the token in its place.
var ErrNoSecret = errors.New("the cluster lacks the secret that --secret names; store it with 'nodectl secret set NAME --no-nodes'")

// SecretVersions returns the version of each secret, by its name.
func SecretVersions(ctx context.Context, store clientv3.KV) (map[string]string, error) {
	indexes, err := keys.SecretIndex.List(ctx, store)
	if err != nil {
		return nil, fmt.Errorf("cannot list the secrets: %w", err)
	}
	versions := map[string]string{}
	for name, index := range indexes {
		versions[name] = index.Version
	}
	return versions, nil
}
