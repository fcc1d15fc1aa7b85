package escrow

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A VolumeKey is a key that a node has generated for an encrypted data volume. The cluster keeps it so that it is in
// the backups. Nothing replaces or deletes it, because the volume outlasts its node, and a later node may have the same name.
type VolumeKey struct {
	Node      string    `json:"node"`
	Volume    string    `json:"volume"`
	UUID      string    `json:"uuid"` // of the LUKS header
	Deposited time.Time `json:"deposited"`
	Key       string    `json:"key,omitempty"`
}

// ID tells a node's keys apart. It gives nothing away, because a key has 256 random bits.
func (k VolumeKey) ID() string {
	return fmt.Sprintf("%.6x", sha256.Sum256([]byte(k.UUID+" "+k.Key)))
}

// VolumeKeys returns them by node, also those of former nodes. It needs the role operator.
// It leaves out a damaged record, which must not withhold the other keys.
func VolumeKeys(ctx context.Context, store clientv3.KV) ([]VolumeKey, error) {
	if err := volumeKeys.CheckAccess(ctx, store); err != nil {
		return nil, err
	}
	all, err := volumeKeys.FetchValues(ctx, store)
	return lists.InKeyOrder(all), err
}
