package registry

import (
	"context"
	"encoding/json"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A DamageError says that a key without which no cluster works is missing or has been overwritten.
type DamageError struct {
	Key     string
	Problem string // follows the key in a sentence
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("the store has lost the cluster's keys (%s %s): restore an earlier state on a replica, with "+
		"'sudo nodectl init --from-backup /var/lib/kvd-backups --to-time TIME --set-aside'", e.Key, e.Problem)
}

// Keys are the values that describe a cluster, and that every role may read.
type Keys struct {
	Revision int64 // of the read
	Settings Settings
	Trust    Trust
}

// DecodeKeys takes the values by their keys. It fails with a *DamageError, or because of the format.
func DecodeKeys(values map[string][]byte) (Keys, error) {
	for _, key := range []string{layout.FormatKey, layout.Settings, layout.Trust} {
		if len(values[key]) == 0 {
			return Keys{}, &DamageError{key, "is missing"}
		}
	}
	if format := string(values[layout.FormatKey]); format != layout.Format {
		return Keys{}, fmt.Errorf("the cluster has format %.20q, which this release does not support", format)
	}
	var k Keys
	err := json.Unmarshal(values[layout.Settings], &k.Settings)
	if err != nil || k.Settings.Check() != nil || len(k.Settings.Replicas) == 0 {
		return Keys{}, &DamageError{layout.Settings, "is invalid"}
	}
	err = json.Unmarshal(values[layout.Trust], &k.Trust)
	if err != nil || len(pki.Certificates(k.Trust.CAs)) == 0 {
		return Keys{}, &DamageError{layout.Trust, "is invalid"}
	}
	return k, nil
}

// ReadKeys is DecodeKeys for a store.
func ReadKeys(ctx context.Context, store clientv3.KV, options ...clientv3.OpOption) (Keys, error) {
	values, revision, err := keyspace.FetchRaw(ctx, store, []string{layout.FormatKey, layout.Settings, layout.Trust}, options...)
	if err != nil {
		return Keys{}, err
	}
	k, err := DecodeKeys(values)
	k.Revision = revision
	return k, err
}

// DecodeCA takes the value of layout.CAKeys. It fails with a *DamageError.
func DecodeCA(value []byte) (*pki.CA, error) {
	if len(value) == 0 {
		return nil, &DamageError{layout.CAKeys, "is missing"}
	}
	ca, err := pki.ParseCA(string(value))
	if err != nil {
		return nil, &DamageError{layout.CAKeys, "is invalid"}
	}
	return ca, nil
}

// ReadCA is DecodeCA for a store. It needs the operator role.
func ReadCA(ctx context.Context, store clientv3.KV, options ...clientv3.OpOption) (*pki.CA, error) {
	text, err := CAKey.FetchValue(ctx, store, options...)
	if err != nil {
		return nil, err
	}
	return DecodeCA([]byte(text))
}

// CheckKeys returns a *DamageError if the store has lost one of the keys that the client may read.
func CheckKeys(ctx context.Context, store clientv3.KV) error {
	if _, err := ReadKeys(ctx, store); err != nil {
		return err
	}
	_, err := ReadCA(ctx, store)
	if status.Code(err) == codes.PermissionDenied {
		return nil
	}
	return err
}
