package run

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// StoreRevocations stores all records or none. Each node follows them as soon as it reaches the store.
func (r Runner) StoreRevocations(ctx context.Context, records []revocation.Record) error {
	var ops []clientv3.Op
	for _, record := range records {
		digest, err := revocation.ParseFingerprint(record.Key)
		if err != nil {
			return err
		}
		record.Author, record.Time = r.Author, time.Now().UTC().Truncate(time.Second)
		value, err := json.Marshal(record)
		if err != nil {
			return err
		}
		ops = append(ops, clientv3.OpPut(layout.RevokedKeys+hex.EncodeToString(digest), string(value)))
	}
	if _, err := keys.Commit(ctx, r.Status.Store, nil, ops...); err != nil {
		return fmt.Errorf("cannot store the revoked keys: %w", err)
	}
	return nil
}
