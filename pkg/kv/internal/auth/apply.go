package auth

import (
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/tree"
)

// Changes names what a request changed, for the disk: the new View has it, or, if it was
// deleted, has it no more.
type Changes struct{ Users, Roles []string }

// An edit makes the next View out of one. What it reads is always the old one.
type edit struct {
	*View
	changes     Changes
	nextEnabled bool
	nextUsers   *tree.Edit[*account]
	nextRoles   *tree.Edit[*authpb.Role]
}

// Apply plays a request that changes users and roles, or that logs a user in, and answers
// with the header h. For any other request the response is nil. Whether the caller may do it
// was asked before, with Permit. now is for tokens.
func (s *Store) Apply(r *etcdserverpb.InternalRaftRequest, h *etcdserverpb.ResponseHeader, now time.Time) (resp proto.Message, changes Changes, err error) {
	v := s.View()
	e := &edit{View: v, nextEnabled: v.Enabled, nextUsers: v.users.Edit(), nextRoles: v.roles.Edit()}
	switch {
	case r.Authenticate != nil:
		resp, err = &etcdserverpb.AuthenticateResponse{Header: h, Token: r.Authenticate.SimpleToken}, s.login(r.Authenticate, now)
	case r.AuthEnable != nil:
		resp, err = &etcdserverpb.AuthEnableResponse{Header: h}, e.enable()
	case r.AuthDisable != nil:
		resp, err = &etcdserverpb.AuthDisableResponse{Header: h}, e.disable()
	case r.AuthUserAdd != nil:
		resp, err = &etcdserverpb.AuthUserAddResponse{Header: h}, e.addUser(r.AuthUserAdd)
	case r.AuthUserDelete != nil:
		resp, err = &etcdserverpb.AuthUserDeleteResponse{Header: h}, e.deleteUser(r.AuthUserDelete.Name)
	case r.AuthUserChangePassword != nil:
		resp, err = &etcdserverpb.AuthUserChangePasswordResponse{Header: h}, e.changePassword(r.AuthUserChangePassword)
	case r.AuthUserGrantRole != nil:
		resp, err = &etcdserverpb.AuthUserGrantRoleResponse{Header: h}, e.grantRole(r.AuthUserGrantRole)
	case r.AuthUserRevokeRole != nil:
		resp, err = &etcdserverpb.AuthUserRevokeRoleResponse{Header: h}, e.revokeRole(r.AuthUserRevokeRole)
	case r.AuthRoleAdd != nil:
		resp, err = &etcdserverpb.AuthRoleAddResponse{Header: h}, e.addRole(r.AuthRoleAdd.Name)
	case r.AuthRoleDelete != nil:
		resp, err = &etcdserverpb.AuthRoleDeleteResponse{Header: h}, e.deleteRole(r.AuthRoleDelete.Role)
	case r.AuthRoleGrantPermission != nil:
		resp, err = &etcdserverpb.AuthRoleGrantPermissionResponse{Header: h}, e.grant(r.AuthRoleGrantPermission)
	case r.AuthRoleRevokePermission != nil:
		resp, err = &etcdserverpb.AuthRoleRevokePermissionResponse{Header: h}, e.revoke(r.AuthRoleRevokePermission)
	}
	if resp == nil || err != nil {
		return nil, Changes{}, err
	}
	s.commit(e)
	return resp, e.changes, nil
}

// commit makes the next View the newest.
func (s *Store) commit(e *edit) {
	changed := len(e.changes.Users)+len(e.changes.Roles) > 0
	if !changed && e.nextEnabled == e.Enabled {
		return
	}
	next := &View{Enabled: e.nextEnabled, Revision: e.Revision, users: e.nextUsers.Tree(), roles: e.nextRoles.Tree()}
	if changed || !next.Enabled {
		next.Revision++
	}
	s.view.Store(next)
	s.endOldTokens(e.View)
}

func (e *edit) enable() error {
	if e.Enabled {
		return nil
	}
	user := e.User(Root)
	if user == nil {
		return rpctypes.ErrGRPCRootUserNotExist
	}
	if !isRoot(user) {
		return rpctypes.ErrGRPCRootRoleNotExist
	}
	e.nextEnabled = true
	return nil
}

func (e *edit) disable() error {
	e.nextEnabled = false
	return nil
}

func (e *edit) putUser(user *authpb.User) {
	e.nextUsers.Set(user.Name, &account{User: user}, 1)
	e.changes.Users = append(e.changes.Users, string(user.Name))
}

func (e *edit) putRole(role *authpb.Role) {
	e.nextRoles.Set(role.Name, role, 1)
	e.changes.Roles = append(e.changes.Roles, string(role.Name))
}
