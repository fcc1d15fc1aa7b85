package overview

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Glimpse keeps the nodes' statuses as a command has last read them for its own work. It sends no request.
type Glimpse struct {
	live atomic.Pointer[pb.RangeResponse]
}

// Interceptor is for the command's connections to the store. Whoever reads all statuses does so in a transaction,
// together with the nodes.
func (g *Glimpse) Interceptor() grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		if err := invoke(ctx, method, request, reply, conn, options...); err != nil {
			return err
		}
		txn, _ := request.(*pb.TxnRequest) // the getters take nil
		result, _ := reply.(*pb.TxnResponse)
		at := slices.IndexFunc(txn.GetSuccess(), func(op *pb.RequestOp) bool {
			r := op.GetRequestRange()
			return string(r.GetKey()) == layout.Live && r.GetLimit() == 0 && !r.GetKeysOnly() && !r.GetCountOnly()
		})
		if at >= 0 && result.GetSucceeded() {
			g.live.Store(result.Responses[at].GetResponseRange())
		}
		return nil
	}
}

// Neglect returns the backups that fail, and the warnings that a node's OS is overdue for fixes.
// The Group of a backup's problem is its application, if it has one.
func (g *Glimpse) Neglect() (backups, updates []Problem) {
	for _, kv := range g.live.Load().GetKvs() {
		node := strings.TrimPrefix(string(kv.Key), layout.Live)
		status, isValid := registry.Live.At(node).Decode(kv.Value)
		if !isValid { // the list of problems reports that
			continue
		}
		for _, f := range judge.Node(node, &status) {
			p := Problem{Node: f.Node, Group: f.Application, Topic: f.Topic(), Text: f.Error()}
			isBackup := f.Kind == finding.Backup || p.Topic == "store backup"
			switch {
			case isBackup && f.Severity == finding.Problem:
				backups = append(backups, p)
			case slices.Contains([]string{"old release", "upgrade job", "update reboot"}, p.Topic):
				updates = append(updates, p)
			}
		}
	}
	return backups, updates
}
