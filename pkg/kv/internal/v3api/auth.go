package v3api

import (
	"cmp"
	"context"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
	"github.com/corebox-os/corebox/pkg/kv/policy"
)

// users is the Auth service.
type users struct {
	*api
	etcdserverpb.UnsafeAuthServer
}

// change has all members apply a change of users and roles. R is the type of its response.
func change[R interface {
	GetHeader() *etcdserverpb.ResponseHeader
}](ctx context.Context, s *users, r *etcdserverpb.InternalRaftRequest) (R, error) {
	done, err := s.do(ctx, r)
	if err != nil {
		var none R
		return none, err
	}
	resp := done.(R)
	from, to := s.Header(0), resp.GetHeader()
	to.ClusterId, to.MemberId, to.RaftTerm = from.ClusterId, from.MemberId, from.RaftTerm
	return resp, nil
}

// look returns users and roles as they are now, if the caller may see what r asks for.
func (s *users) look(ctx context.Context, r *etcdserverpb.InternalRaftRequest) (*auth.View, *etcdserverpb.ResponseHeader, error) {
	if err := policy.Of(ctx).Admin(); err != nil && r.AuthStatus == nil {
		return nil, nil, err
	}
	store, err := s.read(ctx, false)
	if err != nil {
		return nil, nil, err
	}
	view := s.Auth().View()
	return view, s.Header(store.Rev), s.permit(ctx, r)
}

func (s *users) AuthEnable(ctx context.Context, r *etcdserverpb.AuthEnableRequest) (*etcdserverpb.AuthEnableResponse, error) {
	return change[*etcdserverpb.AuthEnableResponse](ctx, s, &etcdserverpb.InternalRaftRequest{AuthEnable: r})
}

func (s *users) AuthDisable(ctx context.Context, r *etcdserverpb.AuthDisableRequest) (*etcdserverpb.AuthDisableResponse, error) {
	return change[*etcdserverpb.AuthDisableResponse](ctx, s, &etcdserverpb.InternalRaftRequest{AuthDisable: r})
}

func (s *users) AuthStatus(ctx context.Context, r *etcdserverpb.AuthStatusRequest) (*etcdserverpb.AuthStatusResponse, error) {
	view, header, err := s.look(ctx, &etcdserverpb.InternalRaftRequest{AuthStatus: r})
	if err != nil {
		return nil, err
	}
	return &etcdserverpb.AuthStatusResponse{Header: header, Enabled: view.Enabled, AuthRevision: view.Revision}, nil
}

func (s *users) Authenticate(ctx context.Context, r *etcdserverpb.AuthenticateRequest) (*etcdserverpb.AuthenticateResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	token, err := s.config.Callers.Login(ctx, r.Name, r.Password)
	if err != nil {
		return nil, err
	}
	return &etcdserverpb.AuthenticateResponse{Header: s.Header(s.View().Rev), Token: token}, nil
}

func (s *users) UserAdd(ctx context.Context, r *etcdserverpb.AuthUserAddRequest) (*etcdserverpb.AuthUserAddResponse, error) {
	request := &etcdserverpb.InternalRaftRequest{AuthUserAdd: r}
	if !r.Options.GetNoPassword() {
		if err := s.hash(ctx, request, &r.Password, &r.HashedPassword); err != nil {
			return nil, err
		}
	}
	return change[*etcdserverpb.AuthUserAddResponse](ctx, s, request)
}

func (s *users) UserChangePassword(ctx context.Context, r *etcdserverpb.AuthUserChangePasswordRequest) (*etcdserverpb.AuthUserChangePasswordResponse, error) {
	request := &etcdserverpb.InternalRaftRequest{AuthUserChangePassword: r}
	if r.Password != "" {
		if err := s.hash(ctx, request, &r.Password, &r.HashedPassword); err != nil {
			return nil, err
		}
	}
	return change[*etcdserverpb.AuthUserChangePasswordResponse](ctx, s, request)
}

// hash puts the hash of a password in its place, so that the log never has the password. It
// takes long, so whoever may not have the request done is told before.
func (s *users) hash(ctx context.Context, r *etcdserverpb.InternalRaftRequest, password, hash *string) error {
	err := cmp.Or(policy.Of(ctx).Admin(), s.permit(ctx, r))
	if err != nil {
		return err
	}
	*hash, err = s.config.Callers.Hash(*password)
	*password = ""
	return err
}

func (s *users) UserGet(ctx context.Context, r *etcdserverpb.AuthUserGetRequest) (*etcdserverpb.AuthUserGetResponse, error) {
	view, header, err := s.look(ctx, &etcdserverpb.InternalRaftRequest{AuthUserGet: r})
	if err != nil {
		return nil, err
	}
	user := view.User(r.Name)
	if user == nil {
		return nil, rpctypes.ErrGRPCUserNotFound
	}
	return &etcdserverpb.AuthUserGetResponse{Header: header, Roles: user.Roles}, nil
}

func (s *users) UserList(ctx context.Context, r *etcdserverpb.AuthUserListRequest) (*etcdserverpb.AuthUserListResponse, error) {
	view, header, err := s.look(ctx, &etcdserverpb.InternalRaftRequest{AuthUserList: r})
	if err != nil {
		return nil, err
	}
	return &etcdserverpb.AuthUserListResponse{Header: header, Users: view.Users()}, nil
}

func (s *users) UserDelete(ctx context.Context, r *etcdserverpb.AuthUserDeleteRequest) (*etcdserverpb.AuthUserDeleteResponse, error) {
	return change[*etcdserverpb.AuthUserDeleteResponse](ctx, s, &etcdserverpb.InternalRaftRequest{AuthUserDelete: r})
}

func (s *users) UserGrantRole(ctx context.Context, r *etcdserverpb.AuthUserGrantRoleRequest) (*etcdserverpb.AuthUserGrantRoleResponse, error) {
	return change[*etcdserverpb.AuthUserGrantRoleResponse](ctx, s, &etcdserverpb.InternalRaftRequest{AuthUserGrantRole: r})
}

func (s *users) UserRevokeRole(ctx context.Context, r *etcdserverpb.AuthUserRevokeRoleRequest) (*etcdserverpb.AuthUserRevokeRoleResponse, error) {
	return change[*etcdserverpb.AuthUserRevokeRoleResponse](ctx, s, &etcdserverpb.InternalRaftRequest{AuthUserRevokeRole: r})
}

func (s *users) RoleAdd(ctx context.Context, r *etcdserverpb.AuthRoleAddRequest) (*etcdserverpb.AuthRoleAddResponse, error) {
	return change[*etcdserverpb.AuthRoleAddResponse](ctx, s, &etcdserverpb.InternalRaftRequest{AuthRoleAdd: r})
}

func (s *users) RoleGet(ctx context.Context, r *etcdserverpb.AuthRoleGetRequest) (*etcdserverpb.AuthRoleGetResponse, error) {
	view, header, err := s.look(ctx, &etcdserverpb.InternalRaftRequest{AuthRoleGet: r})
	if err != nil {
		return nil, err
	}
	role := view.Role(r.Role)
	if role == nil {
		return nil, rpctypes.ErrGRPCRoleNotFound
	}
	return &etcdserverpb.AuthRoleGetResponse{Header: header, Perm: auth.Permissions(role)}, nil
}

func (s *users) RoleList(ctx context.Context, r *etcdserverpb.AuthRoleListRequest) (*etcdserverpb.AuthRoleListResponse, error) {
	view, header, err := s.look(ctx, &etcdserverpb.InternalRaftRequest{AuthRoleList: r})
	if err != nil {
		return nil, err
	}
	return &etcdserverpb.AuthRoleListResponse{Header: header, Roles: view.Roles()}, nil
}

func (s *users) RoleDelete(ctx context.Context, r *etcdserverpb.AuthRoleDeleteRequest) (*etcdserverpb.AuthRoleDeleteResponse, error) {
	return change[*etcdserverpb.AuthRoleDeleteResponse](ctx, s, &etcdserverpb.InternalRaftRequest{AuthRoleDelete: r})
}

func (s *users) RoleGrantPermission(ctx context.Context, r *etcdserverpb.AuthRoleGrantPermissionRequest) (*etcdserverpb.AuthRoleGrantPermissionResponse, error) {
	return change[*etcdserverpb.AuthRoleGrantPermissionResponse](ctx, s, &etcdserverpb.InternalRaftRequest{AuthRoleGrantPermission: r})
}

func (s *users) RoleRevokePermission(ctx context.Context, r *etcdserverpb.AuthRoleRevokePermissionRequest) (*etcdserverpb.AuthRoleRevokePermissionResponse, error) {
	return change[*etcdserverpb.AuthRoleRevokePermissionResponse](ctx, s, &etcdserverpb.InternalRaftRequest{AuthRoleRevokePermission: r})
}
