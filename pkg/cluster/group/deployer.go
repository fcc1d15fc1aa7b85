package group

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// OpenAs is Open for a client with these credentials, which may be a deployer's.
func OpenAs(ctx context.Context, store *clientv3.Client, access local.Access, applets []string) (*Catalog, error) {
	var kv clientv3.KV = store
	groups := deployerGroups(access)
	if groups != nil {
		kv = clientv3.NewKVFromKVClient(relay{clientv3.RetryKVClient(store), store, access}, store)
	}
	c, err := Open(ctx, kv, applets)
	if err != nil {
		return nil, err
	}
	c.Access, c.allowed = access, groups
	return c, nil
}

// deployerGroups returns nil for any other role. It is the replicas that decide.
func deployerGroups(access local.Access) []string {
	pair, err := access.Certificate()
	if err != nil {
		return nil
	}
	return groupsOf(pair.Leaf)
}

func groupsOf(leaf *x509.Certificate) []string {
	if !pki.HasRole(leaf, layout.Deployer) {
		return nil
	}
	return leaf.Subject.OrganizationalUnit
}

// A relay is a deployer's client of the store. It has a replica's Depot carry out the transactions
// that the store itself would refuse.
type relay struct {
	pb.KVClient
	store  *clientv3.Client
	access local.Access
}

func (r relay) Txn(ctx context.Context, request *pb.TxnRequest, options ...grpc.CallOption) (*pb.TxnResponse, error) {
	restricted := slices.ContainsFunc(slices.Concat(request.Success, request.Failure), func(op *pb.RequestOp) bool {
		return op.GetRequestRange() == nil || strings.HasPrefix(string(op.GetRequestRange().Key), layout.Secrets)
	})
	if !restricted {
		return r.KVClient.Txn(ctx, request, options...)
	}
	body, err := proto.Marshal(request)
	if err != nil {
		return nil, err
	}
	text, err := r.post(ctx, body)
	if err != nil {
		return nil, err
	}
	reply := new(pb.TxnResponse)
	return reply, proto.Unmarshal(text, reply)
}

// post tries the replicas that are up. Sending a transaction twice is safe: each either has a
// condition, or writes a value that its key names.
func (r relay) post(ctx context.Context, body []byte) ([]byte, error) {
	nodes, _, err := registry.List(ctx, r.store)
	if err != nil {
		return nil, err
	}
	live := replicas{r.access, map[string]netip.Addr{}}
	for _, n := range nodes {
		if n.Replica && n.Status != nil {
			live.addresses[n.Name] = n.Address
		}
	}
	var failures []string
	for _, name := range slices.Sorted(maps.Keys(live.addresses)) {
		response, err := live.request(ctx, name, http.MethodPost, txnPath, bytes.NewReader(body))
		if err == nil {
			defer func() { _ = response.Close() }() // it was only read
			return io.ReadAll(response)
		}
		if _, reason, refused := strings.Cut(err.Error(), "403 Forbidden: "); refused {
			return nil, errors.New(reason)
		}
		if errors.Is(err, errAbsent) {
			err = errors.New("its release is older than 0.4.0")
		}
		failures = append(failures, fmt.Sprintf("%s: %v", name, err))
	}
	return nil, fmt.Errorf("cannot reach a replica on port %d: %s", layout.JoinPort, strings.Join(failures, "; "))
}

// checkAllowed tells a deployer early what a replica would refuse.
func (c *Catalog) checkAllowed(d Draft) error {
	if c.allowed == nil {
		return nil
	}
	if !slices.Contains(c.allowed, d.Group) {
		return errNotAllowed(c.allowed)
	}
	return checkSelector(d.Group, d.Revision, c.groups[d.Group], c.rollouts[d.Group])
}
