package auth

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"
)

type request = etcdserverpb.InternalRaftRequest

// requests makes a request of the words behind a command's name; - at the end is an empty word.
var requests = map[string]func(a []string) *request{
	"enable":  func([]string) *request { return &request{AuthEnable: &etcdserverpb.AuthEnableRequest{}} },
	"disable": func([]string) *request { return &request{AuthDisable: &etcdserverpb.AuthDisableRequest{}} },
	"user": func(a []string) *request {
		r := &etcdserverpb.AuthUserAddRequest{Name: a[0], Options: &authpb.UserAddOptions{NoPassword: len(a) == 1}}
		if !r.Options.NoPassword {
			r.HashedPassword = base64.StdEncoding.EncodeToString([]byte(a[1]))
		}
		return &request{AuthUserAdd: r}
	},
	"delete-user": func(a []string) *request {
		return &request{AuthUserDelete: &etcdserverpb.AuthUserDeleteRequest{Name: a[0]}}
	},
	"password": func(a []string) *request {
		hash := base64.StdEncoding.EncodeToString([]byte(a[1]))
		return &request{AuthUserChangePassword: &etcdserverpb.AuthUserChangePasswordRequest{Name: a[0], HashedPassword: hash}}
	},
	"join": func(a []string) *request {
		return &request{AuthUserGrantRole: &etcdserverpb.AuthUserGrantRoleRequest{User: a[0], Role: a[1]}}
	},
	"leave": func(a []string) *request {
		return &request{AuthUserRevokeRole: &etcdserverpb.AuthUserRevokeRoleRequest{Name: a[0], Role: a[1]}}
	},
	"role": func(a []string) *request { return &request{AuthRoleAdd: &etcdserverpb.AuthRoleAddRequest{Name: a[0]}} },
	"delete-role": func(a []string) *request {
		return &request{AuthRoleDelete: &etcdserverpb.AuthRoleDeleteRequest{Role: a[0]}}
	},
	"grant": func(a []string) *request {
		p := &authpb.Permission{PermType: authpb.Permission_Type(authpb.Permission_Type_value[strings.ToUpper(a[1])]), Key: []byte(a[2]), RangeEnd: end(a)}
		return &request{AuthRoleGrantPermission: &etcdserverpb.AuthRoleGrantPermissionRequest{Name: a[0], Perm: p}}
	},
	"revoke": func(a []string) *request {
		return &request{AuthRoleRevokePermission: &etcdserverpb.AuthRoleRevokePermissionRequest{Role: a[0], Key: []byte(a[2]), RangeEnd: end(a)}}
	},
	"login": func(a []string) *request {
		return &request{Authenticate: &etcdserverpb.InternalAuthenticateRequest{Name: a[0], SimpleToken: a[1]}}
	},
	"get": func(a []string) *request {
		return &request{Range: &etcdserverpb.RangeRequest{Key: []byte(a[0]), RangeEnd: end(append([]string{"", ""}, a...))}}
	},
	"put":      func(a []string) *request { return &request{Put: put(a)} },
	"put-prev": func(a []string) *request { r := put(a); r.PrevKv = true; return &request{Put: r} },
	"del": func(a []string) *request {
		return &request{DeleteRange: &etcdserverpb.DeleteRangeRequest{Key: []byte(a[0]), RangeEnd: end(append([]string{"", ""}, a...)), PrevKv: true}}
	},
	"txn": func(a []string) *request {
		inner := &etcdserverpb.TxnRequest{Failure: []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put(a[1:])}}}}
		return &request{Txn: &etcdserverpb.TxnRequest{
			Compare: []*etcdserverpb.Compare{{Key: []byte(a[0])}},
			Success: []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestTxn{RequestTxn: inner}}},
		}}
	},
	"revoke-lease": func([]string) *request {
		return &request{LeaseRevoke: &etcdserverpb.LeaseRevokeRequest{ID: 7}}
	},
	"del-blind": func(a []string) *request {
		return &request{DeleteRange: &etcdserverpb.DeleteRangeRequest{Key: []byte(a[0])}}
	},
	"txn-get": func(a []string) *request {
		return txnOf(&etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestRange{RequestRange: &etcdserverpb.RangeRequest{Key: []byte(a[0])}}})
	},
	"txn-del": func(a []string) *request {
		return txnOf(&etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestDeleteRange{RequestDeleteRange: &etcdserverpb.DeleteRangeRequest{Key: []byte(a[0])}}})
	},
	"txn-lease": func(a []string) *request {
		return txnOf(&etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put([]string{a[0], "lease"})}})
	},
	"grant-lease": func([]string) *request { return &request{LeaseGrant: &etcdserverpb.LeaseGrantRequest{}} },
	"users":       func([]string) *request { return &request{AuthUserList: &etcdserverpb.AuthUserListRequest{}} },
	"roles":       func([]string) *request { return &request{AuthRoleList: &etcdserverpb.AuthRoleListRequest{}} },
	"user-get": func(a []string) *request {
		return &request{AuthUserGet: &etcdserverpb.AuthUserGetRequest{Name: a[0]}}
	},
	"role-get": func(a []string) *request {
		return &request{AuthRoleGet: &etcdserverpb.AuthRoleGetRequest{Role: a[0]}}
	},
}

func txnOf(op *etcdserverpb.RequestOp) *request {
	return &request{Txn: &etcdserverpb.TxnRequest{Success: []*etcdserverpb.RequestOp{op}}}
}

func put(a []string) *etcdserverpb.PutRequest {
	r := &etcdserverpb.PutRequest{Key: []byte(a[0])}
	if len(a) == 2 && a[1] == "lease" {
		r.Lease = 7
	}
	return r
}

// end is the fourth word; * means all keys from the third on.
func end(a []string) []byte {
	switch {
	case len(a) < 4:
		return nil
	case a[3] == "*":
		return []byte{0}
	}
	return []byte(a[3])
}

// TestScripts plays testdata. `do` plays requests as the store does when nobody is checked;
// `as NAME` only asks whether NAME may have them. The lease has the keys a and m.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		store, now := New(), time.Unix(1e9, 0)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			caller := Caller{Revision: store.View().Revision}
			if d.Cmd == "as" {
				caller.Name = d.CmdArgs[0].Key
			}
			if d.HasArg("old") {
				caller.Revision--
			}
			if d.HasArg("unknown") {
				caller.Revision = 0
			}
			for line := range strings.Lines(d.Input) {
				words := strings.Fields(line)
				if words[len(words)-1] == "-" {
					words[len(words)-1] = ""
				}
				var err error
				switch {
				case d.Cmd == "tokens":
					user, ok := store.Owner(words[0], now)
					fmt.Fprintln(&out, words[0], user, ok)
					continue
				case d.Cmd == "wait":
					wait, err := time.ParseDuration(words[0])
					if err != nil {
						t.Fatal(err)
					}
					now = now.Add(wait)
					continue
				case d.Cmd == "do":
					_, _, err = store.Apply(requests[words[0]](words[1:]), nil, now)
				default:
					err = store.View().Permit(caller, requests[words[0]](words[1:]), func(int64) []string { return []string{"a", "m"} })
				}
				if err != nil {
					fmt.Fprintf(&out, "%s: %s\n", strings.TrimSpace(line), status.Convert(err).Message())
				}
			}
			fmt.Fprintf(&out, "revision %d\n", store.View().Revision)
			return out.String()
		})
	})
}

// TestReplace has a snapshot in which alice has another password.
func TestReplace(t *testing.T) {
	now := time.Unix(1e9, 0)
	users := func(password string) []*authpb.User {
		return []*authpb.User{{Name: []byte("alice"), Password: []byte(password)}, {Name: []byte("bob")}}
	}
	old, store := Load(true, 5, users("old"), nil), Load(true, 9, users("new"), nil)
	for _, name := range []string{"alice", "bob"} {
		if _, _, err := old.Apply(requests["login"]([]string{name, "token of " + name}), nil, now); err != nil {
			t.Fatal(err)
		}
	}
	store.Replace(old)
	if _, ok := store.Owner("token of alice", now); ok {
		t.Error("alice's token is still good")
	}
	if name, ok := store.Owner("token of bob", now); name != "bob" || !ok {
		t.Error("bob's token is not good any more")
	}
}

func TestTokensLiveAsLongAsConfigured(t *testing.T) {
	start, store := time.Unix(1e9, 0), Load(true, 1, []*authpb.User{{Name: []byte("alice")}}, nil)
	store.SetTTL(2 * time.Minute)
	for i, token := range []string{"first", "second"} {
		if _, _, err := store.Apply(requests["login"]([]string{"alice", token}), nil, start.Add(time.Duration(i)*90*time.Second)); err != nil {
			t.Fatal(err)
		}
	}
	if _, ok := store.Owner("first", start.Add(100*time.Second)); !ok {
		t.Error("a token ended with the next login")
	}
	if _, ok := store.Owner("second", start.Add(4*time.Minute)); ok {
		t.Error("a token outlived its TTL")
	}
}

func TestNamesFitTheDisk(t *testing.T) {
	for _, command := range []string{"user", "role"} {
		for length, valid := range map[int]bool{maxNameBytes: true, maxNameBytes + 1: false} {
			_, _, err := New().Apply(requests[command]([]string{strings.Repeat("a", length)}), nil, time.Time{})
			if (err == nil) != valid {
				t.Errorf("a %s with a name of %d bytes: %v", command, length, err)
			}
		}
	}
}

// etcd stores the permissions of one key in any order.
func TestGrantReplacesALoadedPermission(t *testing.T) {
	role := &authpb.Role{Name: []byte("r")}
	for _, end := range []string{"d", "c", "b"} {
		role.KeyPermission = append(role.KeyPermission, &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: []byte("a"), RangeEnd: []byte(end)})
	}
	store := Load(true, 1, []*authpb.User{{Name: []byte("u"), Roles: []string{"r"}}}, []*authpb.Role{role})
	if _, _, err := store.Apply(requests["grant"]([]string{"r", "read", "a", "d"}), nil, time.Time{}); err != nil {
		t.Fatal(err)
	}
	if view := store.View(); view.Write(Caller{"u", view.Revision}, []byte("c"), nil) == nil {
		t.Errorf("the role has %v", Permissions(view.Role("r")))
	}
}

func TestNobodyIsCheckedUntilEnabled(t *testing.T) {
	view := New().View()
	if err := errors.Join(view.Admin(Caller{}), view.Read(Caller{}, []byte("a"), nil), view.Write(Caller{}, []byte("a"), nil)); err != nil {
		t.Error(err)
	}
}

// BenchmarkCheck asks for a key among a hundred ranges of a user among a thousand.
func TestWhatNeedsNoPermission(t *testing.T) {
	view := Load(true, 1, []*authpb.User{{Name: []byte("root"), Roles: []string{"root"}}, {Name: []byte("u")}}, nil).View()
	require.NoError(t, view.Permit(Caller{"u", 1}, txnOf(new(etcdserverpb.RequestOp)), nil), "an empty operation")

	// Root's revision does not count for a lease.
	revoke := &request{LeaseRevoke: &etcdserverpb.LeaseRevokeRequest{ID: 7}}
	require.NoError(t, view.Permit(Caller{Name: "root"}, revoke, func(int64) []string { return []string{"a"} }))

	nameless := &request{AuthUserGet: new(etcdserverpb.AuthUserGetRequest)}
	require.ErrorIs(t, view.Permit(Caller{}, nameless, nil), rpctypes.ErrGRPCUserEmpty)
}

func BenchmarkCheck(b *testing.B) {
	var users []*authpb.User
	for i := range 1000 {
		users = append(users, &authpb.User{Name: fmt.Append(nil, "user", i), Roles: []string{"role"}})
	}
	role := &authpb.Role{Name: []byte("role")}
	for i := range 100 {
		role.KeyPermission = append(role.KeyPermission, &authpb.Permission{Key: fmt.Appendf(nil, "/%d/", i), RangeEnd: fmt.Appendf(nil, "/%d0", i)})
	}
	view, caller, key := Load(true, 1, users, []*authpb.Role{role}).View(), Caller{"user500", 1}, []byte("/50/key")
	b.ReportAllocs()
	for b.Loop() {
		if err := view.Read(caller, key, nil); err != nil {
			b.Fatal(err)
		}
	}
}
