package auth

import (
	"encoding/base64"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

func (e *edit) addUser(r *etcdserverpb.AuthUserAddRequest) error {
	if r.Name == "" {
		return rpctypes.ErrGRPCUserEmpty
	}
	if err := CheckName(r.Name); err != nil {
		return err
	}
	if e.User(r.Name) != nil {
		return rpctypes.ErrGRPCUserAlreadyExist
	}
	user := &authpb.User{Name: []byte(r.Name), Options: r.Options}
	if user.Options == nil {
		user.Options = &authpb.UserAddOptions{}
	}
	return e.setPassword(user, r.HashedPassword)
}

func (e *edit) changePassword(r *etcdserverpb.AuthUserChangePasswordRequest) error {
	user := e.User(r.Name)
	if user == nil {
		return rpctypes.ErrGRPCUserNotFound
	}
	return e.setPassword(&authpb.User{Name: user.Name, Roles: user.Roles, Options: user.Options}, r.HashedPassword)
}

// setPassword puts a user with the hash, which is in base64, unless he is to have none.
func (e *edit) setPassword(user *authpb.User, hash string) error {
	if !user.Options.GetNoPassword() {
		password, err := base64.StdEncoding.DecodeString(hash)
		if err != nil {
			return ErrNoPassword
		}
		user.Password = password
	}
	e.putUser(user)
	return nil
}

func (e *edit) deleteUser(name string) error {
	if e.Enabled && name == Root {
		return rpctypes.ErrGRPCInvalidAuthMgmt
	}
	if e.User(name) == nil {
		return rpctypes.ErrGRPCUserNotFound
	}
	e.nextUsers.Delete([]byte(name))
	e.changes.Users = append(e.changes.Users, name)
	return nil
}

func (e *edit) grantRole(r *etcdserverpb.AuthUserGrantRoleRequest) error {
	user := e.User(r.User)
	if user == nil {
		return rpctypes.ErrGRPCUserNotFound
	}
	if r.Role != Root && e.Role(r.Role) == nil {
		return rpctypes.ErrGRPCRoleNotFound
	}
	i, has := slices.BinarySearch(user.Roles, r.Role)
	if !has {
		e.setRoles(user, slices.Insert(slices.Clone(user.Roles), i, r.Role))
	}
	return nil
}

func (e *edit) revokeRole(r *etcdserverpb.AuthUserRevokeRoleRequest) error {
	if e.Enabled && r.Name == Root && r.Role == Root {
		return rpctypes.ErrGRPCInvalidAuthMgmt
	}
	user := e.User(r.Name)
	if user == nil {
		return rpctypes.ErrGRPCUserNotFound
	}
	if !slices.Contains(user.Roles, r.Role) {
		return rpctypes.ErrGRPCRoleNotGranted
	}
	e.setRoles(user, without(user.Roles, r.Role))
	return nil
}

func (e *edit) setRoles(user *authpb.User, roles []string) {
	e.putUser(&authpb.User{Name: user.Name, Password: user.Password, Options: user.Options, Roles: roles})
}

func without(roles []string, role string) []string {
	return slices.DeleteFunc(slices.Clone(roles), func(r string) bool { return r == role })
}
