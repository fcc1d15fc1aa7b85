package apps

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A recorder notes a command's requests to the store, except for watches.
type recorder struct {
	pb.KVClient
	mu       sync.Mutex
	requests []*pb.TxnRequest
	before   func(context.Context) // is called before each request, if it is set
}

func (r *recorder) Txn(ctx context.Context, request *pb.TxnRequest, options ...grpc.CallOption) (*pb.TxnResponse, error) {
	r.note(ctx, request)
	return r.KVClient.Txn(ctx, request, options...)
}

func (r *recorder) Range(ctx context.Context, request *pb.RangeRequest, options ...grpc.CallOption) (*pb.RangeResponse, error) {
	r.note(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: request}}}})
	return r.KVClient.Range(ctx, request, options...)
}

func (r *recorder) note(ctx context.Context, request *pb.TxnRequest) {
	if r.before != nil {
		r.before(ctx)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests = append(r.requests, request)
}

// kindOf names a request by what it reads, or returns all its keys.
func kindOf(request *pb.TxnRequest) string {
	var read []string
	for _, op := range request.Success {
		if op.GetRequestRange() == nil {
			return "write"
		}
		read = append(read, string(op.GetRequestRange().Key))
	}
	switch {
	case slices.Contains(read, layout.Specs):
		return "groups"
	case slices.Contains(read, layout.Locks):
		return "status"
	case slices.Contains(read, layout.Rollouts):
		return "rollouts"
	case slices.Contains(read, layout.SecretIndex):
		return "secrets"
	case strings.HasPrefix(read[0], string(keys.Definition("shop", ""))):
		return "definitions"
	}
	return strings.Join(read, " ")
}

func TestADeployMakesTheSameFewRequestsWhateverItsSize(t *testing.T) {
	for _, extras := range []int{0, 30} {
		t.Run(fmt.Sprint(extras), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			version := func(password string) command {
				return deploy(func(f *file) { f.Extras, f.Repository, f.Password = extras, "", password })
			}
			for _, password := range []string{"a", "b", "c"} {
				c.succeed(version(password))
			}
			store, cmd := &recorder{KVClient: clientv3.RetryKVClient(c.store)}, version("d")
			cmd.kv = func(clientv3.KV) clientv3.KV { return clientv3.NewKVFromKVClient(store, nil) }
			c.succeed(cmd)

			counts := map[string]int{}
			for _, request := range store.requests {
				counts[kindOf(request)]++
			}
			delete(counts, "status") // the progress takes one for each second of the rollout
			require.Equal(t, map[string]int{
				"groups":      3, // for the plan, before the write, and for the verdict
				"write":       2, // the test of the permission, and the revision with its event
				"definitions": 1,
				"secrets":     1,
				"rollouts":    1, // the start of the watch, which also serves the repair
			}, counts)
		})
	}
}

func TestAnUnchangedDirectoryMakesTheSameRequestsWhateverItsSize(t *testing.T) {
	c, files := newCluster(t), directory{}
	requestsFor := func(pairs int) []string {
		dir := t.TempDir()
		for at := range pairs {
			files[fmt.Sprint("config", at, ".bu")] = butane("", fmt.Sprint("/etc/", at), "")
			files[fmt.Sprint("project", at, ".yaml")] = `{"services": {}, "File": {"Web": "1"}}`
		}
		require.NoError(t, c.apply(files, ApplyRequest{}).err)
		for name, text := range files {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}
		client, store := c.nodectl(), &recorder{KVClient: clientv3.RetryKVClient(c.store)}
		client.Store.KV = clientv3.NewKVFromKVClient(store, nil)
		change, err := client.ProposeDirectory(t.Context(), ApplyRequest{Dir: dir, Log: io.Discard})
		require.NoError(t, err)
		_, err = change.Run(t.Context())
		require.NoError(t, err)
		return lists.Map(store.requests, func(r *pb.TxnRequest) string { return fmt.Sprintf("%.40s", kindOf(r)) })
	}
	require.ElementsMatch(t, requestsFor(1), requestsFor(4))
}

// A spy tells of each request to a node.
type spy struct {
	nodeapi.Transport
	onCall func(node string)
}

func (s spy) Call(ctx context.Context, n registry.Node, r nodeapi.Request, each func(json.RawMessage) error) error {
	s.onCall(n.Name)
	return s.Transport.Call(ctx, n, r, each)
}

func TestALookAsksTheExpectedNodesWhileItReadsTheStore(t *testing.T) {
	c := newShop(t)
	earlier, err := records.Load(t.Context(), c.store, false)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	asked := make(chan string, len(nodeNames))
	store, first := c.kvd.Client(), ""
	awaitCall := func(ctx context.Context) {
		select {
		case first = <-asked:
		case <-ctx.Done():
		}
	}
	store.KV = clientv3.NewKVFromKVClient(&recorder{KVClient: clientv3.RetryKVClient(store), before: awaitCall}, nil)
	reader := &appstatus.Reader{Store: store, Access: c.access, Nodes: spy{c, func(node string) { asked <- node }}, Depth: appstatus.Live}
	all, err := reader.Expecting(earlier, "shop").Read(ctx, "shop")
	require.NoError(t, err)
	require.Len(t, all, 1)
	require.Equal(t, "n1", first)
	require.Empty(t, asked, "the node was asked twice")
}

func TestALookGoesByTheStoreIfTheExpectedNodesAreWrong(t *testing.T) {
	c := newShop(t)
	earlier, err := records.Load(t.Context(), c.store, false)
	require.NoError(t, err)
	c.succeed(yes(plan.Intent{Verb: plan.Move, Node: "n2"}))
	c.locked(func() { c.exited = "web" }) // which only n2 can tell
	hangsOnN1 := func(node string) {
		if node == "n1" {
			<-t.Context().Done()
		}
	}
	reader := &appstatus.Reader{Store: c.store, Access: c.access, Nodes: spy{c, hangsOnN1}, Depth: appstatus.Live}
	all, err := reader.Expecting(earlier, "shop").Read(t.Context(), "shop")
	require.NoError(t, err)
	require.Len(t, all, 1)
	works := map[string]bool{}
	for _, s := range all[0].Services {
		works[s.Name] = s.Works()
	}
	require.True(t, works["db"])
	require.False(t, works["web"])
}
