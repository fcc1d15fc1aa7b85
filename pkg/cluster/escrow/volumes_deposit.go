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
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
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
	ofNode := volumeKeys.Below(k.Node + "/")
	key := ofNode.At(k.ID())
	return keyspace.Retry(func() error {
		var same, all int64
		revision, err := keyspace.FetchAll(ctx, store, []keyspace.Query{key.Range().ToCount(&same), ofNode.Range().ToCount(&all)})
		if err != nil || same > 0 {
			return err
		}
		if all >= maxVolumeKeys {
			return refusal(fmt.Sprintf("the cluster has %d keys of this node's volumes; delete some below %s", maxVolumeKeys, ofNode))
		}
		return keyspace.Commit(ctx, store, []keyspace.Condition{ofNode.NoneAfter(revision)}, key.Put(k))
	})
}
