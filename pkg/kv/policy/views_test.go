package policy

import (
	"errors"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// openPrefixes lets the role user read and write the keys that begin with a or c.
func openPrefixes() *Policy {
	user := []string{"user"}
	return &Policy{Admin: "admin", Rules: []Rule{{Prefix: "a", Read: user, Write: user}, {Prefix: "c", Read: user, Write: user}}}
}

func keysIn(t *testing.T, view *mvcc.View) string {
	var versions []*mvcc.Version
	for v, err := range view.Range(nil, nil, view.Rev) {
		if err != nil {
			t.Fatal(err)
		}
		versions = append(versions, v)
	}
	return listed(versions)
}

func listed(versions []*mvcc.Version) string {
	var keys []string
	for _, v := range versions {
		keys = append(keys, string(v.Key()))
	}
	return strings.Join(keys, " ")
}

func TestUnreadableKeysAreLeftOut(t *testing.T) {
	const all = "a b c z"
	store := mvcc.New()
	write := store.Begin()
	for key := range strings.FieldsSeq(all) {
		write.Put([]byte(key), nil, 0)
	}
	changes := write.Commit()
	from, end := []byte("a"), []byte{0}
	txn := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: from, RangeEnd: end}}}}}

	p := openPrefixes()
	for rights, want := range map[*Rights]string{nil: all, rightsOf(t, p, holder("x", "admin")): all, rightsOf(t, p, holder("x", "user")): "a c"} {
		for what, got := range map[string]string{
			"a range":       keysIn(t, rights.View(store.View(), from, end)),
			"a transaction": keysIn(t, rights.TxnView(store.View(), txn)),
			"a watch":       listed(rights.Changes(changes)),
		} {
			if got != want {
				t.Errorf("%s shows %q, want %q", what, got, want)
			}
		}
	}
	if got := listed(changes); got != all {
		t.Errorf("other watchers are left with %q", got)
	}
}

func TestStreamLosesItsRightsWithItsClient(t *testing.T) {
	user := rightsOf(t, openPrefixes(), holder("x", "user"))
	if Of(With(t.Context(), user)) != user {
		t.Error("a request does not have the rights of its client")
	}
	var refusal error
	stream := Following(t.Context(), func() (*Rights, error) { return user, refusal })
	if Of(stream) != user {
		t.Error("a stream does not have the rights of its client")
	}
	refusal = errors.New("revoked")
	key, left := []byte("a"), Of(stream)
	if left.Read(key, nil) == nil || left.Write(key, nil) == nil || left.Admin() == nil || left.Compact() == nil {
		t.Error("the stream of a revoked client has some right")
	}
}
