package remote

import (
	"context"
	"crypto/tls"
	"net"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// A Route takes the place of the TLS files and of this host's network, for a context of nodectl.
type Route struct {
	TLS         *tls.Config
	DialContext func(ctx context.Context, network, address string) (net.Conn, error) // may be nil
}

// apply may be called on nil.
func (r *Route) apply(config *clientv3.Config) {
	if r == nil {
		return
	}
	config.TLS = r.TLS
	if r.DialContext != nil {
		dial := func(ctx context.Context, address string) (net.Conn, error) { return r.DialContext(ctx, "tcp", address) }
		config.DialOptions = append(config.DialOptions, grpc.WithContextDialer(dial))
	}
}
