package nodectl

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
)

// expectServer opens the ports of a lone node until done is called. The server must reach them before it is erased,
// and so long before it gets its token.
func (v installVerb) expectServer() (done func(), err error) {
	if len(v.members) != 1 {
		return func() {}, nil
	}
	// It outlasts the questions, the upload and the boots. It matters only if this command is killed.
	ttl := 2*time.Hour + 2*v.ctx.Duration("timeout")
	var lease clientv3.LeaseID
	err = asOperator(v.ctx, func(call context.Context, a authority.Authority) (err error) {
		lease, err = a.ExpectServer(call, ttl)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot open the cluster's ports for it: %w", err)
	}
	return func() {
		_ = asOperator(v.ctx, func(call context.Context, a authority.Authority) error { // or else the lease expires
			call, cancel := context.WithTimeout(call, 10*time.Second)
			defer cancel()
			_, err := a.Store.Revoke(call, lease)
			return err
		})
	}, nil
}
