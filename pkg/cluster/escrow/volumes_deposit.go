//go:build !client

package escrow

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/caller"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// These limit what a node can make the store keep.
const (
	maxVolumeKeys  = 256 // for one name of a node
	maxVolumeField = 128 // in bytes
)

// DepositVolumeKey is Deposit for a VolumeKey. The replica sets its Node and Deposited.
func DepositVolumeKey(ctx context.Context, config *tls.Config, replicas []string, k VolumeKey) error {
	request, err := json.Marshal(k)
	if err != nil {
		return err
	}
	_, err = ask(ctx, config, replicas, volumePath, request)
	return err
}

func (k VolumeKey) isValid() bool {
	for _, field := range []string{k.Volume, k.UUID, k.Key} {
		if field == "" || len(field) > maxVolumeField {
			return false
		}
	}
	return true
}

func (s Server) depositVolumeKey(ctx context.Context, r *http.Request, body *json.Decoder) error {
	chain := r.TLS.PeerCertificates
	if err := caller.Verify(chain, layout.Node, s.Trust(), time.Now()); err != nil {
		return refusal(err.Error())
	}
	var k VolumeKey
	if body.Decode(&k) != nil || !k.isValid() {
		return refusal("expected the key of a volume in JSON")
	}
	subject := chain[0].Subject
	a, _, err := read(ctx, s.Store, subject.CommonName)
	if err != nil {
		return err
	}
	if !a.isMember() || a.node.ID != subject.SerialNumber {
		return refusal("permission denied: the node is not a member of the cluster")
	}
	k.Node, k.Deposited = subject.CommonName, time.Now().UTC().Truncate(time.Second)
	return addVolumeKey(ctx, s.Store, k)
}

// addVolumeKey writes nothing if the store has the key already.
func addVolumeKey(ctx context.Context, store clientv3.KV, k VolumeKey) error {
	value, err := json.Marshal(k)
	if err != nil {
		return err
	}
	prefix := VolumeKeysPrefix + k.Node + "/"
	key := prefix + k.ID()
	for {
		now, err := store.Txn(ctx).Then(
			clientv3.OpGet(key, clientv3.WithCountOnly()),
			clientv3.OpGet(prefix, clientv3.WithPrefix(), clientv3.WithCountOnly()),
		).Commit()
		if err != nil {
			return err
		}
		if now.Responses[0].GetResponseRange().Count > 0 {
			return nil
		}
		if now.Responses[1].GetResponseRange().Count >= maxVolumeKeys {
			return refusal(fmt.Sprintf("the cluster has %d keys of this node's volumes; delete some below %s", maxVolumeKeys, prefix))
		}
		unchanged := clientv3.Compare(clientv3.ModRevision(prefix).WithPrefix(), "<", now.Header.Revision+1)
		written, err := store.Txn(ctx).If(unchanged).Then(clientv3.OpPut(key, string(value))).Commit()
		if err != nil || written.Succeeded {
			return err
		}
	}
}
