package auth

import (
	"bytes"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/tree"
)

// FuzzRole takes a role as the disk has it, and compares what its ranges allow together with
// what each does.
func FuzzRole(f *testing.F) {
	for _, ranges := range [][]string{{"a", "c", "b", "d"}, {"a", "\x00"}, {"a", ""}, {"a", "b", "b", "c", "x", ""}, {"b", "a", "b", "c"}, {"", "\x00"}} {
		role := &authpb.Role{Name: []byte("r")}
		for i := 0; i < len(ranges); i += 2 {
			role.KeyPermission = append(role.KeyPermission, &authpb.Permission{Key: []byte(ranges[i]), RangeEnd: []byte(ranges[i+1]), PermType: authpb.Permission_Type(i % 3)})
		}
		data, err := proto.Marshal(role)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data, []byte("b"))
	}
	f.Fuzz(func(t *testing.T, data, key []byte) {
		role := &authpb.Role{}
		if proto.Unmarshal(data, role) != nil {
			return
		}
		role.Name = []byte("r")
		want := false
		for _, p := range role.KeyPermission {
			from, to := tree.Bounds(p.Key, p.RangeEnd)
			if p.PermType != authpb.Permission_WRITE && bytes.Compare(from, key) <= 0 && (to == nil || bytes.Compare(key, to) < 0) {
				want = true
			}
		}
		view := Load(true, 1, []*authpb.User{{Name: []byte("u"), Roles: []string{"r"}}}, []*authpb.Role{role}).View()
		if got := view.Read(Caller{"u", 1}, key, nil) == nil; got != want {
			t.Errorf("%v allows to read %q: %v", role, key, got)
		}
	})
}
