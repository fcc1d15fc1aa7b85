package auth

import (
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// LeaseKeys returns the keys of a lease.
type LeaseKeys func(id int64) []string

// once returns each lease's keys only the first time: a transaction may name it in every put.
func (keys LeaseKeys) once() LeaseKeys {
	seen := map[int64]bool{}
	return func(id int64) []string {
		if seen[id] {
			return nil
		}
		seen[id] = true
		return keys(id)
	}
}

// Permit says whether c may have r done: nil, or the error that the client gets. The APIs ask
// before they read; package apply asks when it plays a change, since c's rights may have
// gone after the change was proposed.
func (v *View) Permit(c Caller, r *etcdserverpb.InternalRaftRequest, keys LeaseKeys) error {
	if !v.Enabled {
		return nil
	}
	switch {
	case r.Put != nil:
		return v.put(c, r.Put, keys)
	case r.Range != nil:
		return v.Read(c, r.Range.Key, r.Range.RangeEnd)
	case r.DeleteRange != nil:
		return v.deleteRange(c, r.DeleteRange)
	case r.Txn != nil:
		return v.txn(c, r.Txn, keys.once())
	case r.LeaseRevoke != nil:
		return v.lease(c, r.LeaseRevoke.ID, keys)
	case r.AuthUserGet != nil && r.AuthUserGet.Name == c.Name && c.Name != "":
		return nil
	case r.AuthRoleGet != nil && v.hasRole(c, r.AuthRoleGet.Role):
		return nil
	case r.AuthEnable != nil, r.AuthDisable != nil,
		r.AuthUserAdd != nil, r.AuthUserDelete != nil, r.AuthUserGet != nil, r.AuthUserList != nil,
		r.AuthUserChangePassword != nil, r.AuthUserGrantRole != nil, r.AuthUserRevokeRole != nil,
		r.AuthRoleAdd != nil, r.AuthRoleDelete != nil, r.AuthRoleGet != nil, r.AuthRoleList != nil,
		r.AuthRoleGrantPermission != nil, r.AuthRoleRevokePermission != nil:
		return v.Admin(c)
	}
	return nil
}

// Admin says whether c may do what only the role root may: change users, roles and members,
// compact, and maintain the members.
func (v *View) Admin(c Caller) error {
	if !v.Enabled {
		return nil
	}
	if c.Name == "" {
		return rpctypes.ErrGRPCUserEmpty
	}
	user := v.User(c.Name)
	if user == nil {
		return rpctypes.ErrGRPCUserNotFound
	}
	if !isRoot(user) {
		return rpctypes.ErrGRPCPermissionDenied
	}
	return nil
}

// Read says whether c may read a range, which is written as etcd does.
func (v *View) Read(c Caller, key, end []byte) error {
	return v.check(c, authpb.Permission_READ, key, end)
}

// Write says whether c may write to a range, which is written as etcd does.
func (v *View) Write(c Caller, key, end []byte) error {
	return v.check(c, authpb.Permission_WRITE, key, end)
}

func (v *View) check(c Caller, kind authpb.Permission_Type, key, end []byte) error {
	if !v.Enabled {
		return nil
	}
	if c.Revision == 0 {
		return rpctypes.ErrGRPCUserEmpty
	}
	if c.Revision < v.Revision {
		return rpctypes.ErrGRPCAuthOldRevision
	}
	granted := v.grantsOf(c.Name)
	if granted == nil {
		return rpctypes.ErrGRPCPermissionDenied
	}
	spans := granted.read
	if kind == authpb.Permission_WRITE {
		spans = granted.write
	}
	if !granted.root && !spans.cover(key, end) {
		return rpctypes.ErrGRPCPermissionDenied
	}
	return nil
}

func (v *View) hasRole(c Caller, role string) bool {
	return slices.Contains(v.User(c.Name).GetRoles(), role)
}

func (v *View) put(c Caller, r *etcdserverpb.PutRequest, keys LeaseKeys) error {
	if err := v.Write(c, r.Key, nil); err != nil {
		return err
	}
	// Who may not revoke a lease may not give it more keys.
	if err := v.lease(c, r.Lease, keys); err != nil {
		return err
	}
	if r.PrevKv {
		return v.Read(c, r.Key, nil)
	}
	return nil
}

func (v *View) deleteRange(c Caller, r *etcdserverpb.DeleteRangeRequest) error {
	if err := v.Write(c, r.Key, r.RangeEnd); err != nil {
		return err
	}
	if r.PrevKv {
		return v.Read(c, r.Key, r.RangeEnd)
	}
	return nil
}

// lease says whether c may write to all keys of a lease.
func (v *View) lease(c Caller, id int64, keys LeaseKeys) error {
	if id == 0 || v.Admin(c) == nil {
		return nil
	}
	for _, key := range keys(id) {
		if err := v.Write(c, []byte(key), nil); err != nil {
			return err
		}
	}
	return nil
}

// txn asks for both branches, whichever will be taken.
func (v *View) txn(c Caller, r *etcdserverpb.TxnRequest, keys LeaseKeys) error {
	for _, compare := range r.Compare {
		if err := v.Read(c, compare.Key, compare.RangeEnd); err != nil {
			return err
		}
	}
	for _, operations := range [][]*etcdserverpb.RequestOp{r.Success, r.Failure} {
		for _, op := range operations {
			if err := v.operation(c, op, keys); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *View) operation(c Caller, op *etcdserverpb.RequestOp, keys LeaseKeys) error {
	switch {
	case op.GetRequestRange() != nil:
		return v.Read(c, op.GetRequestRange().Key, op.GetRequestRange().RangeEnd)
	case op.GetRequestPut() != nil:
		return v.put(c, op.GetRequestPut(), keys)
	case op.GetRequestDeleteRange() != nil:
		return v.deleteRange(c, op.GetRequestDeleteRange())
	case op.GetRequestTxn() != nil:
		return v.txn(c, op.GetRequestTxn(), keys)
	}
	return nil
}
