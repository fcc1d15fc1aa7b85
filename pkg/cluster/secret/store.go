package secret

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// versionLength is in characters of 5 bits each.
const versionLength = 12

// The keys of the secrets, by name.
const (
	valueKeys keyspace.Map[Secret] = layout.SecretValues
	IndexKeys keyspace.Map[Index]  = layout.SecretIndex
)

// checkStored takes what the key of a name has. That is the zero value if it is damaged.
func checkStored(name string, s Secret) error {
	if s.Name != name || name == "" {
		return fmt.Errorf("cannot decode the secret %s; delete it and set it again", name)
	}
	return nil
}

// Set creates or changes a secret. edit gets the current one, whose Version is empty if there is
// none, and may be called more than once. If it changes nothing, the version stays.
func Set(ctx context.Context, store clientv3.KV, name string, now time.Time, edit func(*Secret) error) (Spec, error) {
	if err := CheckName(name); err != nil {
		return Spec{}, err
	}
	if err := valueKeys.CheckAccess(ctx, store); err != nil {
		return Spec{}, err
	}
	for {
		if spec, err := trySet(ctx, store, name, now, edit); !errors.Is(err, keyspace.ErrConflict) {
			return spec, err
		}
	}
}

// trySet fails with keyspace.ErrConflict if another operator has changed this secret, or added one, meanwhile.
func trySet(ctx context.Context, store clientv3.KV, name string, now time.Time, edit func(*Secret) error) (Spec, error) {
	key := valueKeys.At(name)
	var current keyspace.Entry[[]byte]
	var count int64
	revision, err := keyspace.FetchAll(ctx, store, []keyspace.Query{keyspace.Key[[]byte](key).ToEntry(&current), valueKeys.Range().ToCount(&count)})
	if err != nil {
		return Spec{}, err
	}
	s := Secret{Spec: Spec{Name: name, Mode: DefaultMode}}
	if current.Exists() {
		s, _ = key.Decode(current.Value)
	} else if count >= maxSecrets {
		return Spec{}, fmt.Errorf("a cluster can have %d secrets", maxSecrets)
	}
	if err := checkStored(name, s); err != nil {
		return Spec{}, err
	}
	if err := edit(&s); err != nil {
		return Spec{}, err
	}
	if err := s.Check(); err != nil {
		return Spec{}, err
	}
	if key.Encode(s) != string(current.Value) {
		s.Version = strings.ToLower(rand.Text()[:versionLength])
		s.Updated = now.UTC().Truncate(time.Second)
	}
	// An unchanged secret is written too, which repairs a missing index.
	unchanged := []keyspace.Condition{key.Unchanged(current.Revision), valueKeys.NoneCreatedAfter(revision)}
	return s.Spec, keyspace.Commit(ctx, store, unchanged, key.Put(s), IndexKeys.At(name).Put(Index{Version: s.Version, Selector: s.Selector}))
}

// Delete removes a secret from the store, and so from the nodes.
func Delete(ctx context.Context, store clientv3.KV, name string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	reply, err := keyspace.Request(ctx, store, nil, valueKeys.At(name).Delete(), IndexKeys.At(name).Delete())
	if err != nil {
		return err
	}
	deleted := reply.Responses[0].GetResponseDeleteRange().Deleted + reply.Responses[1].GetResponseDeleteRange().Deleted
	if deleted == 0 {
		return fmt.Errorf("no secret is named %q; 'nodectl secret list' lists them", name)
	}
	return nil
}

// List returns the secrets without their values, sorted by name.
func List(ctx context.Context, store clientv3.KV) ([]Spec, error) {
	if err := valueKeys.CheckAccess(ctx, store); err != nil {
		return nil, err
	}
	entries, _, err := valueKeys.Fetch(ctx, store)
	if err != nil {
		return nil, err
	}
	specs := []Spec{}
	for _, e := range entries {
		if err := checkStored(e.Name, e.Value); err != nil {
			return nil, err
		}
		specs = append(specs, e.Value.Spec)
	}
	return specs, nil
}
