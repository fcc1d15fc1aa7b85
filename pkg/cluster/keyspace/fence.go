package keyspace

import (
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// ErrFenced says that nothing was written, because the key of the context's fence has changed.
var ErrFenced = errors.New("another replica has taken over, or the settings have changed")

// A Fence requires that a key was last written at a revision.
type Fence struct {
	Key      string
	Revision int64
}

type fencesKey struct{}

// Fence returns a context under which EVERY write requires that the key was last written at a revision.
func (k Key[T]) Fence(ctx context.Context, revision int64) context.Context {
	return context.WithValue(ctx, fencesKey{}, append(slices.Clip(FencesOf(ctx)), Fence{string(k), revision}))
}

// WithFences continues the fences of another process.
func WithFences(ctx context.Context, all []Fence) context.Context {
	return context.WithValue(ctx, fencesKey{}, slices.Concat(FencesOf(ctx), all))
}

// FencesOf returns those of a context.
func FencesOf(ctx context.Context) []Fence {
	all, _ := ctx.Value(fencesKey{}).([]Fence) // most contexts have none
	return all
}

// Interceptor adds the fences of a request's context to its conditions. Each client of the cluster's store has it.
func Interceptor(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	fences, txn := FencesOf(ctx), AsTxn(request)
	if len(fences) == 0 || !Writes(txn.GetSuccess()) && !Writes(txn.GetFailure()) {
		return invoke(ctx, method, request, reply, conn, options...)
	}
	if Writes(txn.Failure) {
		return errors.New("cannot fence a transaction that writes when its conditions fail")
	}
	fenced := &pb.TxnRequest{Compare: slices.Clone(txn.Compare), Success: txn.Success, Failure: slices.Clone(txn.Failure)}
	for _, f := range fences {
		holds := &pb.Compare{Key: []byte(f.Key), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: f.Revision}}
		read := &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(f.Key), KeysOnly: true}}
		fenced.Compare, fenced.Failure = append(fenced.Compare, holds), append(fenced.Failure, &pb.RequestOp{Request: read})
	}
	response := new(pb.TxnResponse)
	if err := invoke(ctx, TxnMethod, fenced, response, conn, options...); err != nil {
		return err
	}
	if !response.Succeeded {
		if !slices.EqualFunc(fences, response.Responses[len(txn.Failure):], Fence.stands) {
			return ErrFenced
		}
		response.Responses = response.Responses[:len(txn.Failure)]
	}
	FillReply(reply, response)
	return nil
}

// stands takes the response to a read of the fence's key.
func (f Fence) stands(read *pb.ResponseOp) bool {
	for _, kv := range read.GetResponseRange().GetKvs() {
		return kv.ModRevision == f.Revision
	}
	return f.Revision == 0
}

// Writes reports whether some operations of a transaction may write.
func Writes(ops []*pb.RequestOp) bool {
	return slices.ContainsFunc(ops, func(op *pb.RequestOp) bool { return op.GetRequestRange() == nil })
}

// TxnMethod is gRPC's name for a transaction.
const TxnMethod = "/etcdserverpb.KV/Txn"

// AsTxn returns nil for a request that cannot write. gRPC gives an interceptor no more precise type.
func AsTxn(request any) *pb.TxnRequest {
	switch r := request.(type) {
	case *pb.TxnRequest:
		return r
	case *pb.PutRequest:
		return &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: r}}}}
	case *pb.DeleteRangeRequest:
		return &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}}}
	}
	return nil
}

// FillReply undoes AsTxn.
func FillReply(reply any, response *pb.TxnResponse) {
	switch r := reply.(type) {
	case *pb.TxnResponse:
		r.Header, r.Succeeded, r.Responses = response.Header, response.Succeeded, response.Responses
	case *pb.PutResponse:
		r.Header, r.PrevKv = response.Header, response.Responses[0].GetResponsePut().GetPrevKv()
	case *pb.DeleteRangeResponse:
		deletion := response.Responses[0].GetResponseDeleteRange()
		r.Header, r.Deleted, r.PrevKvs = response.Header, deletion.GetDeleted(), deletion.GetPrevKvs()
	}
}
