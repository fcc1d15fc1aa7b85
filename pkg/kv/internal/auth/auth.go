// Package auth knows the users and roles of the store and says who may do what. It is a
// part of the replicated state: package apply plays the requests that change it, in order,
// and every member comes to the same answers. Rules and errors are etcd's.
//
// It does not find out who calls: that is for package identity, which gives a Caller to all
// APIs. Passwords come in as hashes, because hashing takes too long for the state machine.
package auth

import (
	"slices"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/tree"
)

// Root is the name of the user that must exist while checks are on, and of the role that may
// do everything.
const Root = "root"

// ErrNoPassword says that a password was given for a user that has none. etcd has no code
// for it.
var ErrNoPassword = status.Error(codes.Unknown, "auth: authentication failed, password was given for no password user")

// A Caller is who makes a request.
type Caller struct {
	Name string // empty when nobody said who he is
	// Revision is that of the View by which the caller was known. A later one refuses him,
	// for his rights may have changed.
	Revision uint64
}

// A Store holds the newest View and is changed by one writer.
type Store struct {
	view atomic.Pointer[View]
	*Tokens
}

// New returns a store without users, whose checks are off.
func New() *Store { return Load(false, 1, nil, nil) }

// Load returns a store with what was kept of another.
func Load(enabled bool, revision uint64, users []*authpb.User, roles []*authpb.Role) *Store {
	u, r := tree.Tree[*account]{}.Edit(), tree.Tree[*authpb.Role]{}.Edit()
	for _, user := range users {
		u.Set(user.Name, &account{User: user}, 1)
	}
	for _, role := range roles {
		slices.SortFunc(role.KeyPermission, compareRange) // etcd does not order those of the same key
		r.Set(role.Name, role, 1)
	}
	s := &Store{Tokens: &Tokens{}}
	s.view.Store(&View{Enabled: enabled, Revision: max(revision, 1), users: u.Tree(), roles: r.Tree()})
	return s
}

// View returns the users and roles as they are now.
func (s *Store) View() *View { return s.view.Load() }

// Replace makes s, which came from another member, the successor of old: who had a token of a
// user that is still the same has it here. Nobody may use s yet.
func (s *Store) Replace(old *Store) {
	s.Tokens = old.Tokens
	s.endOldTokens(old.View())
}

// A View is all users and roles at one revision. It does not change.
type View struct {
	Enabled  bool   // whether anybody is checked
	Revision uint64 // grows with every change
	users    tree.Tree[*account]
	roles    tree.Tree[*authpb.Role]
}

// User returns a user, or nil. It must not be changed.
func (v *View) User(name string) *authpb.User {
	if a, ok := v.users.Get([]byte(name)); ok {
		return a.User
	}
	return nil
}

// Role returns a role, or nil. It must not be changed.
func (v *View) Role(name string) *authpb.Role {
	role, _ := v.roles.Get([]byte(name))
	return role
}

// Users returns the names of all users, sorted.
func (v *View) Users() []string { return keysOf(v.users) }

// Roles returns the names of all roles, sorted.
func (v *View) Roles() []string { return keysOf(v.roles) }

func keysOf[V *account | *authpb.Role](t tree.Tree[V]) []string {
	names := make([]string, 0, t.Len())
	for it := range t.All(nil, nil) {
		names = append(names, string(it.Key))
	}
	return names
}

// Size estimates the bytes of memory that all users and roles take.
func (v *View) Size() (size int) {
	const overhead = 256
	for it := range v.users.All(nil, nil) {
		size += overhead + proto.Size(it.Value.User)
	}
	for it := range v.roles.All(nil, nil) {
		size += overhead + proto.Size(it.Value)
	}
	return size
}

// Permissions returns what a role allows. That of root is everything.
func Permissions(role *authpb.Role) []*authpb.Permission {
	if string(role.Name) == Root {
		return []*authpb.Permission{{PermType: authpb.Permission_READWRITE, RangeEnd: []byte{0}}}
	}
	return role.KeyPermission
}

func isRoot(user *authpb.User) bool { return slices.Contains(user.Roles, Root) }
