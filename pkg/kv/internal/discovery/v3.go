package discovery

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/sirupsen/logrus"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
)

// A Store is another etcd, reached through its v3 API.
type Store struct {
	Endpoints      []string    // host:port or a URL; the first that answers is used
	TLS            *tls.Config // nil to go without
	User, Password string
	Timeout        time.Duration // for one question; 5 s when zero
	DialTimeout    time.Duration // for one attempt to connect; 20 s when zero
	// A connection that is silent for KeepaliveTime (at least 10 s; never when zero) gets a
	// ping, and is closed if that is not answered within KeepaliveTimeout.
	KeepaliveTime, KeepaliveTimeout time.Duration
}

// JoinToken is Join for a list in another store that is known by its token.
func JoinToken(ctx context.Context, store Store, token, self string, log *logrus.Entry) (string, error) {
	store.Timeout = cmp.Or(store.Timeout, 5*time.Second)
	conn, err := store.dial()
	if err != nil {
		return "", fmt.Errorf("cannot use the discovery endpoints: %w", err)
	}
	defer conn.Close()
	all, err := join(ctx, &v3{store: store, conn: conn, prefix: registryPath + token}, self, log.WithField("discovery", token))
	if err != nil {
		return "", fmt.Errorf("cannot discover the members with the token %s: %w", token, err)
	}
	return all, nil
}

func (s Store) dial() (*grpc.ClientConn, error) {
	var all resolver.State
	for _, endpoint := range s.Endpoints {
		if u, err := url.Parse(endpoint); err == nil && u.Host != "" {
			endpoint = u.Host
		}
		all.Endpoints = append(all.Endpoints, resolver.Endpoint{Addresses: []resolver.Address{{Addr: endpoint, ServerName: endpoint}}})
	}
	endpoints := manual.NewBuilderWithScheme("endpoints")
	endpoints.InitialState(all)
	secure := insecure.NewCredentials()
	if s.TLS != nil {
		secure = credentials.NewTLS(s.TLS)
	}
	options := []grpc.DialOption{grpc.WithResolvers(endpoints), grpc.WithTransportCredentials(secure)}
	if s.DialTimeout > 0 {
		options = append(options, grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: s.DialTimeout}))
	}
	if s.KeepaliveTime > 0 {
		options = append(options, grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: s.KeepaliveTime, Timeout: s.KeepaliveTimeout}))
	}
	return grpc.NewClient("endpoints:///", options...)
}

// v3 is a range of keys in a store.
type v3 struct {
	store  Store
	conn   *grpc.ClientConn
	prefix string
}

// call returns a context for one question, which says who asks.
func (v *v3) call(ctx context.Context) (context.Context, context.CancelFunc, error) {
	short, cancel := context.WithTimeout(ctx, v.store.Timeout)
	if v.store.User == "" {
		return short, cancel, nil
	}
	login := &etcdserverpb.AuthenticateRequest{Name: v.store.User, Password: v.store.Password}
	answer, err := etcdserverpb.NewAuthClient(v.conn).Authenticate(short, login)
	if err != nil {
		cancel()
		return nil, nil, err
	}
	return metadata.AppendToOutgoingContext(short, rpctypes.TokenFieldNameGRPC, answer.Token), cancel, nil
}

func (v *v3) read(ctx context.Context, r *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	ctx, cancel, err := v.call(ctx)
	if err != nil {
		return nil, err
	}
	defer cancel()
	return etcdserverpb.NewKVClient(v.conn).Range(ctx, r)
}

func (v *v3) size(ctx context.Context) (string, error) {
	answer, err := v.read(ctx, &etcdserverpb.RangeRequest{Key: []byte(v.prefix + "/_config/size")})
	if err != nil {
		return "", err
	}
	if len(answer.Kvs) == 0 {
		return "", fatal{ErrNoSize}
	}
	return string(answer.Kvs[0].Value), nil
}

// bounds returns the range where the members are.
func (v *v3) bounds() (from, to []byte) {
	return []byte(v.prefix + "/members/"), []byte(v.prefix + "/members0")
}

func (v *v3) members(ctx context.Context) ([]entry, int64, error) {
	from, to := v.bounds()
	answer, err := v.read(ctx, &etcdserverpb.RangeRequest{Key: from, RangeEnd: to})
	if err != nil {
		return nil, 0, err
	}
	var found []entry
	for _, kv := range answer.Kvs {
		found = append(found, entry{path.Base(string(kv.Key)), strings.TrimSpace(string(kv.Value)), kv.CreateRevision})
	}
	return found, answer.Header.Revision, nil
}

func (v *v3) register(ctx context.Context, id, value string) error {
	ctx, cancel, err := v.call(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	_, err = etcdserverpb.NewKVClient(v.conn).Put(ctx, &etcdserverpb.PutRequest{Key: []byte(v.prefix + "/members/" + id), Value: []byte(value)})
	return err
}

func (v *v3) wait(ctx context.Context, index int64) error {
	short, done, err := v.call(ctx)
	if err != nil {
		return err
	}
	done() // what counts is the token: to wait may take long
	known, _ := metadata.FromOutgoingContext(short)
	ctx, cancel := context.WithCancel(metadata.NewOutgoingContext(ctx, known))
	defer cancel()
	stream, err := etcdserverpb.NewWatchClient(v.conn).Watch(ctx)
	if err != nil {
		return err
	}
	from, to := v.bounds()
	create := &etcdserverpb.WatchCreateRequest{Key: from, RangeEnd: to, StartRevision: index + 1}
	if err := stream.Send(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
		return err
	}
	for {
		answer, err := stream.Recv()
		if err != nil || len(answer.Events) > 0 || answer.Canceled {
			return err
		}
	}
}
