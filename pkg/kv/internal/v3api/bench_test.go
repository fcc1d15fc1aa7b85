package v3api

import (
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// The client runs in the same process; a profile tells the two apart.

func BenchmarkRange(b *testing.B) {
	_, client := start(b, Config{})
	put(b, client, "key", string(make([]byte, 256)))
	kv := etcdserverpb.NewKVClient(client.ActiveConnection())
	b.SetParallelism(50)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := kv.Range(b.Context(), &etcdserverpb.RangeRequest{Key: []byte("key")}); err != nil {
				b.Error(err)
			}
		}
	})
}

func BenchmarkPut(b *testing.B) {
	_, client := start(b, Config{})
	kv := etcdserverpb.NewKVClient(client.ActiveConnection())
	value := make([]byte, 256)
	b.SetParallelism(50)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := kv.Put(b.Context(), &etcdserverpb.PutRequest{Key: []byte("key"), Value: value}); err != nil {
				b.Error(err)
			}
		}
	})
}
