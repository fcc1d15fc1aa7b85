package local

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/kv/quorum"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Loopback is where a node's own processes reach the store, with or without TLS.
const Loopback = "127.0.0.1:2379"

// An Access is a way to the store: endpoints, and the files of a client certificate.
type Access struct {
	Endpoints     []string
	CA, Cert, Key string // empty for a local client without a certificate
	// DialContext, if set, opens the connections to nodes in place of this host's network.
	DialContext func(ctx context.Context, network, address string) (net.Conn, error) `json:"-"`
	// Relay is set if DialContext leads through a node.
	Relay *Relay `json:"-"`
	// Interceptor, if set, sees the requests to the store and their responses, except for streams.
	Interceptor grpc.UnaryClientInterceptor `json:"-"`
}

// URL returns the https URL of a port of a node.
func URL(address netip.Addr, port uint16) string {
	return "https://" + netip.AddrPortFrom(address, port).String()
}

// Endpoints returns the client URLs of the replicas.
func (s State) Endpoints() []string {
	return lists.Map(slices.Sorted(maps.Keys(s.Replicas)), func(name string) string { return URL(s.Replicas[name], layout.ClientPort) })
}

// Access uses one of the node's *.pem files.
func (r Root) Access(file string) Access {
	return Access{Endpoints: []string{"https://" + Loopback}, CA: r.Path(CAFile), Cert: r.Path(file), Key: r.Path(file)}
}

// FindAccess returns the credentials in dir or, if that is empty, the most that this process may
// use on this node: root is an operator on a replica and the node on a watcher, and other users
// have no certificate.
func (r Root) FindAccess(dir string) (Access, error) {
	if dir != "" {
		endpoints, err := os.ReadFile(filepath.Join(dir, "endpoints"))
		if err != nil {
			return Access{}, fmt.Errorf("cannot read the credentials: %w; 'nodectl credentials' writes them", err)
		}
		return Access{Endpoints: strings.Fields(string(endpoints)), CA: filepath.Join(dir, "ca.pem"), Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")}, nil
	}
	if _, err := r.State(); err != nil {
		return Access{}, err
	}
	for _, file := range []string{OperatorFile, NodeFile} {
		_, err := os.ReadFile(r.Path(file))
		if err == nil {
			return r.Access(file), nil
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			return Access{}, err
		}
	}
	return Access{Endpoints: []string{"http://" + Loopback}}, nil
}

// Certificate reads the client certificate.
func (a Access) Certificate() (*tls.Certificate, error) {
	pair, err := tls.LoadX509KeyPair(a.Cert, a.Key)
	if err != nil {
		return nil, fmt.Errorf("cannot load the certificate %s: %w", a.Cert, err)
	}
	return &pair, nil
}

// leaf returns nil for a client without a certificate.
func (a Access) leaf() *x509.Certificate {
	pair, err := a.Certificate()
	if err != nil {
		return nil
	}
	return pair.Leaf
}

// Roots reads the CAs.
func (a Access) Roots() (*x509.CertPool, error) {
	text, err := os.ReadFile(a.CA)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("cannot find a certificate in %s", a.CA)
	}
	return roots, nil
}

// TLS returns a client's configuration for the store. It reads the files at each handshake, and
// accepts any replica of the cluster as the server, whatever its address has become.
func (a Access) TLS() *tls.Config {
	return &tls.Config{
		MinVersion:           tls.VersionTLS13,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return a.Certificate() },
		InsecureSkipVerify:   true, // VerifyConnection does it, with the current CAs
		VerifyConnection: func(state tls.ConnectionState) error {
			roots, err := a.Roots()
			if err != nil {
				return err
			}
			leaf := state.PeerCertificates[0]
			if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: pki.Pool(state.PeerCertificates[1:])}); err != nil {
				return err
			}
			if !pki.HasRole(leaf, layout.Replica) {
				return fmt.Errorf("%s is not a replica of the store", leaf.Subject.CommonName)
			}
			return nil
		},
	}
}

// Dial returns a client, which connects in the background. It stores an event with each change of the cluster,
// and obeys the fences of a context.
func (a Access) Dial(options ...grpc.DialOption) (*clientv3.Client, error) {
	if a.DialContext != nil {
		dial := func(ctx context.Context, address string) (net.Conn, error) { return a.DialContext(ctx, "tcp", address) }
		options = append([]grpc.DialOption{grpc.WithContextDialer(dial)}, options...)
	}
	if a.Interceptor != nil {
		options = append([]grpc.DialOption{grpc.WithChainUnaryInterceptor(a.Interceptor)}, options...)
	}
	options = append(options, grpc.WithChainUnaryInterceptor(events.Interceptor(a.leaf), keyspace.Interceptor))
	retry := backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second}
	config := clientv3.Config{
		Endpoints: a.Endpoints, Logger: zap.NewNop(), DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 10 * time.Second,
		DialOptions: append(options, grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: 20 * time.Second})),
	}
	if a.Cert != "" {
		config.TLS = a.TLS()
	}
	client, err := clientv3.New(config)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to the store at %s: %w", strings.Join(a.Endpoints, ", "), err)
	}
	return client, nil
}

// Use connects for the duration of use. Among several endpoints, the client has those that
// reach a quorum.
func (a Access) Use(ctx context.Context, use func(*clientv3.Client) error) error {
	client, err := a.Dial()
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }() // every write was acknowledged before
	client.ActiveConnection().Connect()   // while the endpoints are probed
	stop := quorum.Follow(ctx, client, layout.FormatKey)
	defer stop()
	return use(client)
}

// NoQuorum reports whether a call failed because the store did not respond, or has no leader.
func NoQuorum(err error) bool {
	var known rpctypes.EtcdError
	noLeader := errors.As(err, &known) && known.Code() == codes.Unavailable
	return noLeader || errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.Unavailable
}
