package storetest

import (
	"crypto/x509"
	"crypto/x509/pkix"

	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Dialer is a kvtest.Store, whose package lies above this one.
type Dialer[Conn any] interface {
	Dial(name string, interceptors ...grpc.UnaryClientInterceptor) Conn
}

// Connect dials a store in memory as local.Access dials kvd: the client stores events and obeys fences.
// Its certificate has the name and the role. The caller has to close it.
func Connect[Conn any](store Dialer[Conn], name string, role layout.Role) Conn {
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: name, Organization: []string{string(role)}}}
	return store.Dial(name, events.Interceptor(func() *x509.Certificate { return leaf }), keyspace.Interceptor)
}
