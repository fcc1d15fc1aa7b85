package apply

import (
	"bytes"
	"unicode/utf8"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
	"github.com/corebox-os/corebox/pkg/kv/internal/tree"
	"github.com/corebox-os/corebox/pkg/kv/quota"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// Limits on what may be proposed. Apply does not enforce them: it has to reach the same state
// from a committed entry as a member of any other version.
const (
	maxRecordBytes   = 2 << 20  // a role with its permissions, or a user with its roles
	maxAuthBytes     = 32 << 20 // all of them
	maxPasswordBytes = 1024
	maxAlarms        = 1024
	maxQuotas        = 1024
	maxTxnDepth      = 128
	maxCopiedBytes   = 64 << 20 // values that one transaction rewrites with ignore_value
)

func exceeds(what string, n, limit int) error {
	if n <= limit {
		return nil
	}
	return status.Errorf(codes.InvalidArgument, "etcdserver: %s is %d, the limit is %d", what, n, limit)
}

// Check returns the error for a request that must not enter the log, because members could not
// apply and store it in bounded time and memory. Any goroutine may call it. For what a
// transaction reads, see ReadCost.
func (m *Machine) Check(r *etcdserverpb.InternalRaftRequest) error {
	if !utf8.ValidString(r.Header.GetUsername()) {
		return status.Error(codes.InvalidArgument, "etcdserver: user name is not valid UTF-8")
	}
	writes := writeCheck{machine: m}
	switch {
	case r.Put != nil:
		return writes.quota(r.Put.Key)
	case r.Txn != nil:
		return writes.txn(r.Txn, 1)
	case r.Alarm != nil:
		return m.checkAlarm(r.Alarm)
	}
	if v2, err := v2store.Unwrap(r); err != nil {
		return err
	} else if v2 != nil {
		return v2.Check()
	}
	if _, err := proto.Marshal(r); err != nil { // a name from a URL need not be UTF-8
		return status.Errorf(codes.InvalidArgument, "etcdserver: cannot encode the request: %v", err)
	}
	return m.checkAuth(r)
}

func (m *Machine) checkAlarm(r *etcdserverpb.AlarmRequest) error {
	if r.Action != etcdserverpb.AlarmRequest_ACTIVATE {
		return nil
	}
	if _, ok := etcdserverpb.AlarmType_name[int32(r.Alarm)]; !ok {
		return status.Errorf(codes.InvalidArgument, "etcdserver: unknown alarm type %d", r.Alarm)
	}
	if m.Cluster().Member(r.MemberID) != nil {
		return nil // made-up alarms must not crowd out a real one
	}
	return exceeds("the number of alarms", len(m.Alarms())+1, maxAlarms)
}

func (m *Machine) checkAuth(r *etcdserverpb.InternalRaftRequest) error {
	view := m.Auth.View()
	if r.AuthUserAdd != nil || r.AuthRoleAdd != nil || r.AuthUserGrantRole != nil || r.AuthRoleGrantPermission != nil {
		if err := exceeds("the size of all users and roles in bytes", view.Size()+proto.Size(r), maxAuthBytes); err != nil {
			return err
		}
	}
	switch {
	case r.AuthUserAdd != nil:
		if err := auth.CheckName(r.AuthUserAdd.Name); err != nil {
			return err
		}
		return exceeds("the length of the password hash", len(r.AuthUserAdd.HashedPassword), maxPasswordBytes)
	case r.AuthUserChangePassword != nil:
		return exceeds("the length of the password hash", len(r.AuthUserChangePassword.HashedPassword), maxPasswordBytes)
	case r.AuthRoleAdd != nil:
		return auth.CheckName(r.AuthRoleAdd.Name)
	case r.AuthUserGrantRole != nil:
		grant := r.AuthUserGrantRole
		return exceeds("the size of the user in bytes", proto.Size(view.User(grant.User))+len(grant.Role), maxRecordBytes)
	case r.AuthRoleGrantPermission != nil:
		grant := r.AuthRoleGrantPermission
		if _, ok := authpb.Permission_Type_name[int32(grant.Perm.GetPermType())]; !ok {
			return status.Errorf(codes.InvalidArgument, "etcdserver: unknown permission type %d", grant.Perm.PermType)
		}
		return exceeds("the size of the role in bytes", proto.Size(view.Role(grant.Name))+proto.Size(grant.Perm), maxRecordBytes)
	}
	return nil
}

// A writeCheck adds up the puts of one request, on both branches of a transaction.
type writeCheck struct {
	machine           *Machine
	newQuotas, copied int
}

func (c *writeCheck) quota(key []byte) error {
	if !bytes.HasPrefix(key, []byte(quota.Space)) {
		return nil
	}
	view := c.machine.Store.View()
	if old, _ := view.Get(key, 0); old != nil { // the newest revision is always readable
		return nil
	}
	existing, _ := view.Count([]byte(quota.Space), tree.PrefixEnd(quota.Space), 0)
	c.newQuotas++
	return exceeds("the number of prefix quotas", existing+c.newQuotas, maxQuotas)
}

func (c *writeCheck) txn(r *etcdserverpb.TxnRequest, depth int) error {
	if err := exceeds("the nesting depth of the transaction", depth, maxTxnDepth); err != nil {
		return err
	}
	for _, branch := range [][]*etcdserverpb.RequestOp{r.Success, r.Failure} {
		for _, op := range branch {
			var err error
			if nested := op.GetRequestTxn(); nested != nil {
				err = c.txn(nested, depth+1)
			} else if put := op.GetRequestPut(); put != nil {
				err = c.put(put)
			}
			if err != nil {
				return err
			}
		}
	}
	return exceeds("the number of bytes rewritten with ignore_value", c.copied, maxCopiedBytes)
}

func (c *writeCheck) put(r *etcdserverpb.PutRequest) error {
	if r.IgnoreValue {
		if old, _ := c.machine.Store.View().Get(r.Key, 0); old != nil {
			c.copied += old.Size()
		}
	}
	return c.quota(r.Key)
}

// Unflushed returns the number of changes that the next TakeBatch returns.
func (m *Machine) Unflushed() int { return m.batch.Len() }
