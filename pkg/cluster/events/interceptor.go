package events

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// maxOps is the store's limit for a transaction, less the operation within a conditional event.
const maxOps = 127

// AuthorOf returns an event with the name and the role of a certificate, which may be nil.
func AuthorOf(leaf *x509.Certificate) Event {
	if leaf == nil {
		return Event{Author: "unknown"}
	}
	isHeld := func(role Role) bool { return pki.HasRole(leaf, layout.Role(role)) }
	return Event{Author: leaf.Subject.CommonName, Role: lists.First([]Role{Operator, Deployer, Upgrader, Node, Engine}, isHeld)}
}

// Interceptor adds the event to each request that changes the cluster, so the store has both or neither. It makes no further
// request. certificate returns the client's, or nil.
func Interceptor(certificate func() *x509.Certificate) grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		c := causeOf(ctx)
		txn := keyspace.AsTxn(request)
		changes := c.changes(txn)
		if len(changes) == 0 {
			return invoke(ctx, method, request, reply, conn, options...)
		}
		holder := AuthorOf(certificate())
		all := c.describe(changes, holder)
		if c.command.repeats(all) {
			return invoke(ctx, method, request, reply, conn, options...)
		}
		ops := slices.Clone(txn.Success)
		for i, e := range all {
			ops = append(ops, storing(e, holder, changes[i].deleted))
		}
		response := new(pb.TxnResponse)
		err := invoke(ctx, keyspace.TxnMethod, &pb.TxnRequest{Compare: txn.Compare, Success: ops, Failure: txn.Failure}, response, conn, options...)
		isFull := errors.Is(rpctypes.Error(err), rpctypes.ErrNoSpace) // a deletion must still make space
		if len(txn.Success) > 0 && isFull {
			return invoke(ctx, method, request, reply, conn, options...)
		}
		if err != nil {
			return err
		}
		if response.Succeeded {
			if slices.ContainsFunc(response.Responses[len(txn.Success):], hasStored) {
				c.command.remember(all)
			}
			response.Responses = response.Responses[:len(txn.Success)]
		}
		keyspace.FillReply(reply, response)
		return nil
	}
}

// changes returns those that get an event. If the transaction has too little room for all, they share one.
func (c cause) changes(txn *pb.TxnRequest) []change {
	if txn == nil || c.isQuiet {
		return nil
	}
	if c.event.Target != "" {
		isRecord := len(txn.Success)+len(txn.Failure)+len(txn.Compare) == 0
		if isRecord || keyspace.Writes(txn.Success) {
			return []change{{verb: "set", target: c.event.Target}}
		}
		return nil
	}
	changes := changesOf(txn.Success, c.command != nil)
	if len(changes) > 1 && len(txn.Success)+len(changes) > maxOps {
		kind, _, _ := strings.Cut(changes[0].target, "/")
		return []change{{verb: changes[0].verb, target: fmt.Sprintf("%s/(%d)", kind, len(changes))}}
	}
	return changes
}

// describe returns an event for each change, without its time.
func (c cause) describe(changes []change, holder Event) []Event {
	e := c.event
	e.Role = cmp.Or(e.Role, holder.Role)
	e.Result = cmp.Or(e.Result, OK)
	switch {
	case e.Author != "":
	case e.Role == Cluster:
		e.Author = string(Cluster)
	case c.command != nil && c.command.login != "":
		e.Author = c.command.login + "@" + holder.Author
	default:
		e.Author = holder.Author
	}
	if c.command != nil {
		e.Detail = joined(e.Detail, c.command.arguments)
	}
	var all []Event
	for _, one := range changes {
		e.Verb = cmp.Or(c.event.Verb, one.verb)
		e.Target = one.target
		all = append(all, e)
	}
	return all
}

// storing returns the operation that stores an event. If deleted is not nil, it does so only if that key has existed.
func storing(e, holder Event, deleted []byte) *pb.RequestOp {
	e.Time = time.Now()
	key := e.key(newID())
	if holder.Role == Node {
		key = inboxKey(newID(), holder.Author)
	}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: e.encode()}}}
	if deleted == nil {
		return put
	}
	exists := &pb.Compare{Key: deleted, Target: pb.Compare_VERSION, Result: pb.Compare_GREATER, TargetUnion: &pb.Compare_Version{}}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Compare: []*pb.Compare{exists}, Success: []*pb.RequestOp{put}}}}
}

// hasStored takes the response to an operation of storing.
func hasStored(response *pb.ResponseOp) bool {
	return response.GetResponsePut() != nil || response.GetResponseTxn().GetSucceeded()
}
