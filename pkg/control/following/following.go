// Package following reads and writes the keys of `nodectl follow`, whose values package gitsource defines.
// The command, the list of problems, a recovery and package gitsync on the replicas call it.
package following

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The keys besides keys.FollowState. Damaged settings count as absent, because half of them could lack the signers.
const (
	Settings keyspace.Key[gitsource.Settings] = layout.FollowSettings
	Details  keyspace.Key[gitsource.Details]  = layout.FollowDetails
	Dossiers keyspace.Key[gitsource.Dossiers] = layout.FollowGroups
	Leader   keyspace.Key[string]             = layout.FollowLeader
)

// ErrChanged says that nothing was written, because somebody else has written first.
var ErrChanged = errors.New("the settings or the state of 'nodectl follow' have changed meanwhile; repeat the command")

// A Snapshot is the keys at one revision of the store.
type Snapshot struct {
	gitsource.Record
	Details  gitsource.Details  // see ReadDetails
	Dossiers gitsource.Dossiers // likewise
	Revision int64

	settingsAt int64 // the revision of their last write
}

func copyInto(r *gitsource.Record) *keyspace.Copy {
	return keyspace.NewCopy(Settings.Into(&r.Settings), keys.FollowState.Into(&r.State), Leader.Into(&r.Leader))
}

// Read needs a quorum.
func Read(ctx context.Context, store clientv3.KV) (s Snapshot, err error) {
	var recovery keys.RehearsalMark
	stored := copyInto(&s.Record)
	stored.Bind(keys.Rehearsal.Into(&recovery))
	if err := stored.Load(ctx, store); err != nil {
		return Snapshot{}, fmt.Errorf("cannot read what the cluster follows: %w", err)
	}
	s.Revision, s.settingsAt = stored.Loaded, stored.Revision(layout.FollowSettings)
	s.IsRehearsal = recovery.IsRehearsal && s.Settings.URL != ""
	return s, nil
}

// ReadDetails adds those of the snapshot's revision. It fails for every role but operator.
func (s *Snapshot) ReadDetails(ctx context.Context, store clientv3.KV) (err error) {
	s.Details, err = Details.Get(ctx, store, keyspace.AtRevision(s.Revision))
	if err != nil {
		return err
	}
	s.Dossiers, err = Dossiers.Get(ctx, store, keyspace.AtRevision(s.Revision))
	return err
}

// ReadCopy is Read with options, for a caller that knows whether the cluster is a rehearsal.
func ReadCopy(ctx context.Context, store clientv3.KV, isRehearsal bool, options ...keyspace.Option) (gitsource.Record, error) {
	entries, _, err := keyspace.Map[[]byte](layout.Follow).Fetch(ctx, store, options...)
	if err != nil {
		return gitsource.Record{}, fmt.Errorf("cannot read what the cluster follows: %w", err)
	}
	r := gitsource.Record{IsRehearsal: isRehearsal}
	stored := copyInto(&r)
	for _, e := range entries {
		stored.Put(layout.Follow+e.Name, e.Value, e.Revision, false)
	}
	return r, nil
}

// commit requires that the settings are those of the snapshot.
func (s Snapshot) commit(ctx context.Context, store clientv3.KV, conditions []keyspace.Condition, writes ...keyspace.Write) error {
	err := keyspace.Commit(ctx, store, append(conditions, Settings.Unchanged(s.settingsAt)), writes...)
	if errors.Is(err, keyspace.ErrConflict) {
		return ErrChanged
	}
	if err != nil {
		return fmt.Errorf("cannot store what the cluster follows: %w", err)
	}
	return nil
}

// SetSettings replaces those of the snapshot.
func (s Snapshot) SetSettings(ctx context.Context, store clientv3.KV, next gitsource.Settings) error {
	return s.commit(ctx, store, nil, Settings.Put(next))
}

// End deletes the settings and the state. From then on, no replica stores a revision for a commit.
// The repository's version of the OS ends with them, because no commit could name another. effects says what follows from that.
func (s Snapshot) End(ctx context.Context, store clientv3.KV) (effects string, err error) {
	state, err := upgrades.Read(ctx, store)
	if err != nil {
		return "", err
	}
	writes := []keyspace.Write{Settings.Delete(), keys.FollowState.Delete(), Details.Delete(), Dossiers.Delete()}
	if state.Orders.Declared.IsFollowed {
		next := state.Declaring(upgrades.Declaration{}, nil, "", time.Now().UTC())
		writes, effects = append(writes, upgrades.OrdersKey.Put(next)), upgrades.Effects(state.Orders, next)
	}
	ctx = events.With(ctx, events.Event{Detail: effects})
	return effects, s.commit(ctx, store, []keyspace.Condition{upgrades.OrdersKey.Unchanged(state.Revision)}, writes...)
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
	err = Snapshot{}.commit(ctx, store, nil, Settings.Put(saved.Settings), keys.FollowState.Put(saved.State))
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
	e, err := keyspace.Map[secret.Secret](layout.SecretValues).At(settings.Secret).Read(ctx, store)
	if err != nil {
		return nil, fmt.Errorf("cannot read the repository's secret: %w", err)
	}
	if !e.Exists() || e.IsDamaged {
		return nil, ErrNoSecret
	}
	return e.Value.Value, nil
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
