//go:build !client

package clustersaver

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file reads the owner's own entries in the store.

// unreserved has all keys outside layout.Reserved.
func unreserved() []keyspace.Range {
	return []keyspace.Range{{Key: "\x00", End: layout.Reserved}, {Key: clientv3.GetPrefixRangeEnd(layout.Reserved), End: "\x00"}}
}

func isReserved(key []byte) bool { return bytes.HasPrefix(key, []byte(layout.Reserved)) }

// isOfKubernetes knows the encodings of kube-apiserver, except for the JSON of custom resources.
func isOfKubernetes(value []byte) bool {
	return bytes.HasPrefix(value, []byte("k8s\x00")) || bytes.HasPrefix(value, []byte("k8s:enc:"))
}

// isLasting is false for an entry that ends with its writer, and for an object of Kubernetes.
func isLasting(kv *mvccpb.KeyValue) bool { return kv.Lease == 0 && !isOfKubernetes(kv.Value) }

// kubernetesPrefix returns the --etcd-prefix of an API server, if a key is one that every such server writes.
func kubernetesPrefix(key string) (prefix string, isOne bool) {
	for _, known := range []string{"/namespaces/kube-system", "/ranges/serviceips"} {
		if prefix, isOne := strings.CutSuffix(key, known); isOne {
			return prefix + "/", true
		}
	}
	return "", false
}

func (e *export) eachUnreserved(ctx context.Context, use func(*mvccpb.KeyValue)) error {
	for _, r := range unreserved() {
		_, err := mirror.Read(ctx, e.store, r, e.revision, func(kv *mvccpb.KeyValue) error {
			use(kv)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// readEntries reads twice, because the key that shows a prefix to be Kubernetes' comes after others of that prefix.
func (e *export) readEntries(ctx context.Context) error {
	var foreign []string
	err := e.eachUnreserved(ctx, func(kv *mvccpb.KeyValue) {
		if prefix, isOne := kubernetesPrefix(string(kv.Key)); isOne && !isLasting(kv) {
			foreign, e.HasKubernetes = append(foreign, prefix), true
		}
	})
	if err != nil {
		return err
	}
	count, size, isTooMuch := 0, 0, false
	err = e.eachUnreserved(ctx, func(kv *mvccpb.KeyValue) {
		isForeign := slices.ContainsFunc(foreign, func(prefix string) bool { return bytes.HasPrefix(kv.Key, []byte(prefix)) })
		if isForeign || !isLasting(kv) {
			return
		}
		count, size = count+1, size+len(kv.Key)+len(kv.Value)
		isTooMuch = count > savedcluster.MaxEntries || size > savedcluster.MaxEntryBytes
		if !isTooMuch {
			e.Entries = append(e.Entries, savedcluster.Entry{Key: kv.Key, Value: kv.Value})
		}
	})
	if isTooMuch {
		const format = "it lacks your own entries in the store, which are more than %d or %d MiB; they need the store's own backups"
		e.Entries, e.Gaps = nil, append(e.Gaps, fmt.Sprintf(format, savedcluster.MaxEntries, savedcluster.MaxEntryBytes>>20))
	}
	return err
}
