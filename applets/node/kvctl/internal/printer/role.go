package printer

import (
	"fmt"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Role writes what a role may do.
func (p *Printer) Role(name string, r *pb.AuthRoleGetResponse) error {
	return p.print(r, func() {
		fmt.Fprintf(p.Out, "Role %s\n", name)
		permissions := r.GetPerm()
		if name == "root" && permissions == nil {
			permissions = []*authpb.Permission{{PermType: authpb.Permission_READWRITE, RangeEnd: []byte{0}}}
		}
		fmt.Fprintln(p.Out, "KV Read:")
		p.ranges(permissions, authpb.Permission_READ)
		fmt.Fprintln(p.Out, "KV Write:")
		p.ranges(permissions, authpb.Permission_WRITE)
	})
}

func (p *Printer) ranges(permissions []*authpb.Permission, kind authpb.Permission_Type) {
	for _, permission := range permissions {
		if permission.GetPermType() != kind && permission.GetPermType() != authpb.Permission_READWRITE {
			continue
		}
		key, end := string(permission.GetKey()), string(permission.GetRangeEnd())
		switch end {
		case "":
			fmt.Fprintf(p.Out, "\t%s\n", key)
			continue
		case "\x00":
			fmt.Fprintf(p.Out, "\t[%s, <open ended>", key)
		default:
			fmt.Fprintf(p.Out, "\t[%s, %s)", key, end)
		}
		if key != "" && clientv3.GetPrefixRangeEnd(key) == end {
			fmt.Fprintf(p.Out, " (prefix %s)", key)
		}
		fmt.Fprintln(p.Out)
	}
}
