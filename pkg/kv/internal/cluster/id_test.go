package cluster

import (
	"testing"
	"time"
)

// TestIDs has what etcd 3.7 computes: of a lone member with its defaults, and of its
// Procfile's three.
func TestIDs(t *testing.T) {
	if id := MemberID([]string{"http://localhost:2380"}, "etcd-cluster", time.Time{}); id != 0x8e9e05c52164694d {
		t.Errorf("the lone member is %x", id)
	}
	if id := ID([]uint64{0x8e9e05c52164694d}); id != 0xcdf818194e3a8c32 {
		t.Errorf("its cluster is %x", id)
	}
	var ids []uint64
	for _, url := range []string{"http://127.0.0.1:12380", "http://127.0.0.1:22380", "http://127.0.0.1:32380"} {
		ids = append(ids, MemberID([]string{url}, "etcd-cluster-1", time.Time{}))
	}
	if ids[0] != 0x8211f1d0f64f3269 || ids[1] != 0x91bc3c398fb3c146 || ids[2] != 0xfd422379fda50e48 || ID(ids) != 0xef37ad9dc622a7c4 {
		t.Errorf("three members are %x of %x", ids, ID(ids))
	}
}
