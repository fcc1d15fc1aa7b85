package secret

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

// versionLength is in characters of 5 bits each.
const versionLength = 12

// decode does not pass on json's error, which may quote the value.
func decode(kv *mvccpb.KeyValue) (Secret, error) {
	var s Secret
	err := json.Unmarshal(kv.Value, &s)
	if err != nil || layout.SecretValues+s.Name != string(kv.Key) {
		name := strings.TrimPrefix(string(kv.Key), layout.SecretValues)
		return Secret{}, fmt.Errorf("cannot decode the secret %s; delete it and set it again", name)
	}
	return s, nil
}

// requireOperator fails for every other role. A read of a range would only come back empty.
func requireOperator(ctx context.Context, store clientv3.KV) error {
	_, err := store.Get(ctx, layout.SecretValues, clientv3.WithCountOnly())
	return err
}

// Set creates or changes a secret. edit gets the current one, whose Version is empty if there is
// none, and may be called more than once. If it changes nothing, the version stays.
func Set(ctx context.Context, store clientv3.KV, name string, now time.Time, edit func(*Secret) error) (Spec, error) {
	if err := CheckName(name); err != nil {
		return Spec{}, err
	}
	if err := requireOperator(ctx, store); err != nil {
		return Spec{}, err
	}
	for {
		spec, done, err := trySet(ctx, store, name, now, edit)
		if err != nil || done {
			return spec, err
		}
	}
}

// trySet is not done if another operator has changed a secret meanwhile.
func trySet(ctx context.Context, store clientv3.KV, name string, now time.Time, edit func(*Secret) error) (spec Spec, done bool, err error) {
	valueKey, indexKey := layout.SecretValues+name, layout.SecretIndex+name
	read, err := store.Txn(ctx).Then(
		clientv3.OpGet(valueKey),
		clientv3.OpGet(layout.SecretValues, clientv3.WithPrefix(), clientv3.WithCountOnly()),
	).Commit()
	if err != nil {
		return Spec{}, false, err
	}
	current, count := read.Responses[0].GetResponseRange().Kvs, read.Responses[1].GetResponseRange().Count

	s := Secret{Spec: Spec{Name: name, Mode: DefaultMode}}
	var before []byte
	var revision int64
	if len(current) > 0 {
		before, revision = current[0].Value, current[0].ModRevision
		s, err = decode(current[0])
		if err != nil {
			return Spec{}, false, err
		}
	} else if count >= maxSecrets {
		return Spec{}, false, fmt.Errorf("a cluster can have %d secrets", maxSecrets)
	}
	if err := edit(&s); err != nil {
		return Spec{}, false, err
	}
	if err := s.Check(); err != nil {
		return Spec{}, false, err
	}
	if !bytes.Equal(encode(s), before) {
		s.Version = strings.ToLower(rand.Text()[:versionLength])
		s.Updated = now.UTC().Truncate(time.Second)
	}

	// An unchanged secret is written too, which repairs a missing index.
	written, err := store.Txn(ctx).If(
		clientv3.Compare(clientv3.ModRevision(valueKey), "=", revision),
		clientv3.Compare(clientv3.CreateRevision(layout.SecretValues).WithPrefix(), "<", read.Header.Revision+1),
	).Then(
		clientv3.OpPut(valueKey, string(encode(s))),
		clientv3.OpPut(indexKey, string(encode(Index{Version: s.Version, Selector: s.Selector}))),
	).Commit()
	if err != nil {
		return Spec{}, false, err
	}
	return s.Spec, written.Succeeded, nil
}

func encode[T Secret | Index](value T) []byte {
	data, _ := json.Marshal(value) // no field can fail
	return data
}

// Delete removes a secret from the store, and so from the nodes.
func Delete(ctx context.Context, store clientv3.KV, name string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	reply, err := store.Txn(ctx).Then(clientv3.OpDelete(layout.SecretValues+name), clientv3.OpDelete(layout.SecretIndex+name)).Commit()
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
	if err := requireOperator(ctx, store); err != nil {
		return nil, err
	}
	reply, err := store.Get(ctx, layout.SecretValues, clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	specs := []Spec{}
	for _, kv := range reply.Kvs {
		s, err := decode(kv)
		if err != nil {
			return nil, err
		}
		specs = append(specs, s.Spec)
	}
	return specs, nil
}
