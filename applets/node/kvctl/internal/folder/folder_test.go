package folder

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// kv has sorted keys and counts how often it is asked.
type kv struct {
	pb.KVClient
	keys  []string
	asked int
}

func (s *kv) Range(_ context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
	s.asked++
	response := &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: 5}}
	for _, key := range s.keys {
		if key < string(r.Key) || string(r.RangeEnd) != "\x00" && key >= string(r.RangeEnd) {
			continue
		}
		if response.More = len(response.Kvs) == int(r.Limit); response.More {
			break
		}
		response.Kvs = append(response.Kvs, &mvccpb.KeyValue{Key: []byte(key)})
	}
	return response, nil
}

func TestEach(t *testing.T) {
	store := &kv{keys: []string{"/a", "/b/", "/b/x", "/b0", "/c//d", "plain"}}
	for i := range 100 * page {
		store.keys = append(store.keys, fmt.Sprintf("/web/%06d", i))
	}
	slices.Sort(store.keys)
	for prefix, want := range map[string]string{
		"":     "/ plain",
		"/":    "/a /b/ /b0 /c/ /web/",
		"/b":   "/b/ /b0",
		"/b/":  "/b/ /b/x",
		"/c/":  "/c//",
		"none": "",
	} {
		var paths []string
		store.asked = 0
		err := Each(t.Context(), clientv3.NewKVFromKVClient(store, nil), prefix, func(path string) error {
			paths = append(paths, path)
			return nil
		})
		if got := strings.Join(paths, " "); err != nil || got != want {
			t.Errorf("below %q: %s, %v; want %s", prefix, got, err, want)
		}
		if store.asked > 3 {
			t.Errorf("below %q took %d requests", prefix, store.asked)
		}
	}
}

func TestDrawer(t *testing.T) {
	var d Drawer
	var lines []string
	for _, key := range []string{"/a", "/web/", "/web/sites/one", "/web/sites/two", "/wide/x", "plain"} {
		lines = append(lines, d.Lines(key)...)
	}
	const want = `/
  a
  web/
    sites/
      one
      two
  wide/
    x
plain`
	if got := strings.Join(lines, "\n"); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
