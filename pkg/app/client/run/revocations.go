package run

import (
	"context"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// RevokedKeys has the records by the digests of their SSH keys, in hex.
const RevokedKeys keyspace.Map[revocation.Record] = layout.RevokedKeys

// StoreRevocations stores all records or none. Each node follows them as soon as it reaches the store.
func (r Runner) StoreRevocations(ctx context.Context, records []revocation.Record) error {
	var ops []keyspace.Write
	for _, record := range records {
		digest, err := revocation.ParseFingerprint(record.Key)
		if err != nil {
			return err
		}
		record.Author, record.Time = r.Author, time.Now().UTC().Truncate(time.Second)
		ops = append(ops, RevokedKeys.At(hex.EncodeToString(digest)).Put(record))
	}
	if err := keyspace.Commit(ctx, r.Status.Store, nil, ops...); err != nil {
		return fmt.Errorf("cannot store the revoked keys: %w", err)
	}
	return nil
}
