package auth

import (
	"bytes"
	"cmp"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

func (e *edit) addRole(name string) error {
	if name == "" {
		return rpctypes.ErrGRPCRoleEmpty
	}
	if err := CheckName(name); err != nil {
		return err
	}
	if e.Role(name) != nil {
		return rpctypes.ErrGRPCRoleAlreadyExist
	}
	e.putRole(&authpb.Role{Name: []byte(name)})
	return nil
}

// deleteRole deletes a role and takes it from all users.
func (e *edit) deleteRole(name string) error {
	if e.Enabled && name == Root {
		return rpctypes.ErrGRPCInvalidAuthMgmt
	}
	if e.Role(name) == nil {
		return rpctypes.ErrGRPCRoleNotFound
	}
	e.nextRoles.Delete([]byte(name))
	e.changes.Roles = append(e.changes.Roles, name)
	for it := range e.users.All(nil, nil) {
		if slices.Contains(it.Value.Roles, name) {
			e.setRoles(it.Value.User, without(it.Value.Roles, name))
		}
	}
	return nil
}

func compareRange(a, b *authpb.Permission) int {
	return cmp.Or(bytes.Compare(a.Key, b.Key), bytes.Compare(a.RangeEnd, b.RangeEnd))
}

// grant gives a role a permission, in the place of one for the same range.
func (e *edit) grant(r *etcdserverpb.AuthRoleGrantPermissionRequest) error {
	if r.Perm == nil {
		return rpctypes.ErrGRPCPermissionNotGiven
	}
	key, end := r.Perm.Key, r.Perm.RangeEnd
	open := len(end) == 1 && end[0] == 0
	if len(key) == 0 || len(end) > 0 && !open && bytes.Compare(key, end) >= 0 {
		return rpctypes.ErrGRPCInvalidAuthMgmt
	}
	role := e.Role(r.Name)
	if role == nil {
		return rpctypes.ErrGRPCRoleNotFound
	}
	added := &authpb.Permission{PermType: r.Perm.PermType, Key: key, RangeEnd: end}
	permissions := slices.Clone(role.KeyPermission)
	i, found := slices.BinarySearchFunc(permissions, added, compareRange)
	if found {
		permissions[i] = added
	} else {
		permissions = slices.Insert(permissions, i, added)
	}
	e.putRole(&authpb.Role{Name: role.Name, KeyPermission: permissions})
	return nil
}

func (e *edit) revoke(r *etcdserverpb.AuthRoleRevokePermissionRequest) error {
	role := e.Role(r.Role)
	if role == nil {
		return rpctypes.ErrGRPCRoleNotFound
	}
	revoked := &authpb.Permission{Key: r.Key, RangeEnd: r.RangeEnd}
	left := slices.DeleteFunc(slices.Clone(role.KeyPermission), func(p *authpb.Permission) bool { return compareRange(p, revoked) == 0 })
	if len(left) == len(role.KeyPermission) {
		return rpctypes.ErrGRPCPermissionNotGranted
	}
	e.putRole(&authpb.Role{Name: role.Name, KeyPermission: left})
	return nil
}
