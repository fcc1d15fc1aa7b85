package uplink

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// A renewal is a quorum's response.
type renewal struct {
	sent time.Time
	ttl  time.Duration // 0 if there is no such lease
}

// renewals is a keepalive stream. Unlike clientv3's, it says when a response is late, and does
// not give the lease up.
type renewals struct {
	stream pb.Lease_LeaseKeepAliveClient
	cancel context.CancelFunc
	ttls   chan int64
	broken chan struct{}
	err    error // set BEFORE broken is closed
}

// openRenewals waits for a connection until ctx ends. The stream outlives ctx.
func openRenewals(ctx context.Context, client *clientv3.Client) (*renewals, error) {
	open, cancel := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, cancel)
	stream, err := pb.NewLeaseClient(client.ActiveConnection()).LeaseKeepAlive(open, grpc.WaitForReady(true))
	if !detach() {
		err = ctx.Err()
	}
	if err != nil {
		cancel()
		return nil, err
	}
	r := &renewals{stream: stream, cancel: cancel, ttls: make(chan int64), broken: make(chan struct{})}
	go r.receive(open)
	return r, nil
}

func (r *renewals) receive(open context.Context) {
	defer close(r.broken)
	for {
		response, err := r.stream.Recv()
		if err != nil {
			r.err = err
			return
		}
		select {
		case r.ttls <- response.TTL:
		case <-open.Done():
		}
	}
}

// renew also works for lease 0, which shows whether the replica has a quorum.
func (r *renewals) renew(ctx context.Context, lease clientv3.LeaseID) (renewal, error) {
	sent := time.Now()
	_ = r.stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(lease)}) // receive gets the reason
	select {
	case ttl := <-r.ttls:
		return renewal{sent: sent, ttl: time.Duration(ttl) * time.Second}, nil
	case <-r.broken:
		return renewal{}, r.err
	case <-ctx.Done():
		return renewal{}, ctx.Err()
	}
}

func (r *renewals) close() {
	r.cancel()
	<-r.broken
}
