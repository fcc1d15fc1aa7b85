package gateway

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// echo is a store that knows the last key it was asked for.
type echo struct {
	etcdserverpb.UnimplementedKVServer
	etcdserverpb.UnimplementedWatchServer
	etcdserverpb.UnimplementedMaintenanceServer
	ended chan struct{} // a watch
}

func (echo) Range(ctx context.Context, r *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	if len(r.Key) == 0 {
		return nil, rpctypes.ErrGRPCEmptyKey
	}
	value := strings.Join(metadata.ValueFromIncomingContext(ctx, "authorization"), ",")
	return &etcdserverpb.RangeResponse{
		Header: &etcdserverpb.ResponseHeader{ClusterId: 1 << 63, Revision: 7},
		Kvs:    []*mvccpb.KeyValue{{Key: r.Key, CreateRevision: 2, Value: []byte(value)}},
	}, nil
}

// Watch confirms each watch, the second time with an encoded message, and ends with an error
// when it is asked for the progress.
func (e echo) Watch(s etcdserverpb.Watch_WatchServer) error {
	defer close(e.ended)
	for id := int64(1); ; id++ {
		r, err := s.Recv()
		if errors.Is(err, io.EOF) {
			<-s.Context().Done()
			return s.Context().Err()
		}
		if err != nil {
			return err
		}
		if r.GetProgressRequest() != nil {
			return rpctypes.ErrGRPCNoLeader
		}
		answer := &etcdserverpb.WatchResponse{WatchId: id, Created: true}
		if id%2 == 1 {
			err = s.Send(answer)
		} else {
			data, _ := proto.Marshal(answer)
			err = s.SendMsg(mem.BufferSlice{mem.SliceBuffer(data)})
		}
		if err != nil {
			return err
		}
	}
}

func (echo) Snapshot(_ *etcdserverpb.SnapshotRequest, s etcdserverpb.Maintenance_SnapshotServer) error {
	return status.Error(codes.PermissionDenied, "no")
}

func serve(t testing.TB) (*httptest.Server, echo) {
	g, e := New(1000), echo{ended: make(chan struct{})}
	etcdserverpb.RegisterKVServer(g, e)
	etcdserverpb.RegisterWatchServer(g, e)
	etcdserverpb.RegisterMaintenanceServer(g, e)
	s := httptest.NewServer(g)
	t.Cleanup(s.Close)
	return s, e
}

// TestAnswers has etcd's own answers, but for the values.
func TestAnswers(t *testing.T) {
	s, _ := serve(t)
	found := `{"header":{"cluster_id":"9223372036854775808","revision":"7"},"kvs":[{"key":"YQ==","create_revision":"2","value":"dG9rZW4="}]}`
	for _, test := range []struct {
		request, body string
		code          int
		answer        string
	}{
		{"POST /v3/kv/range", `{"key":"YQ=="}`, 200, found},
		{"POST /v3beta/kv/range", `{"key":"YQ=="}`, 200, found},
		{"POST /v3alpha/kv/range", `{"key":"YQ=="}`, 200, found},
		{"POST /v3/kv/range", `{"key":"YQ==","rangeEnd":"Yg==","limit":"5","more":{}} rest`, 200, found},
		{"POST /v3/kv/range", `{"key":"YQ==","sort_target":"FOO"}`, 200, found},
		{"POST /v3/kv/range", ``, 400, `{"code":3,"message":"etcdserver: key is not provided"}`},
		{"POST /v3/kv/range", `{"key":"YQ=="`, 400, `{"code":3,"message":"unexpected EOF"}`},
		{"POST /v3/kv/range", `{"key":5}`, 400, `{"code":3,"message":"proto: (line 1:8): invalid value for bytes field key: 5"}`},
		{"POST /v3/kv/range", `{"key":"` + strings.Repeat("A", 1000) + `"}`, 429, `{"code":8,"message":"etcdserver: request is too large"}`},
		{"GET /v3/kv/range", ``, 501, `{"code":12,"message":"Method Not Allowed"}`},
		{"GET /v3/watch", ``, 501, `{"code":12,"message":"Method Not Allowed"}`},
		{"POST /v3/kv/none", `{}`, 404, `{"code":5,"message":"Not Found"}`},
		{"POST /v3/kv/rangestream", `{}`, 501, `{"error":{"code":12,"message":"method RangeStream not implemented"}}` + "\n"},
		{"POST /v3/kv/put", `{}`, 501, `{"code":12,"message":"method Put not implemented"}`},
		{"POST /v3/maintenance/snapshot", ``, 403, `{"error":{"code":7,"message":"no"}}` + "\n"},
		{"POST /v3/watch", `{"create_request":{}}{"create_request":{}} {"progress_request":{}}`, 200, `{"result":{"watch_id":"1","created":true}}
{"result":{"watch_id":"2","created":true}}
{"error":{"code":14,"message":"etcdserver: no leader"}}
`},
	} {
		method, path, _ := strings.Cut(test.request, " ")
		r, err := http.NewRequest(method, s.URL+path, strings.NewReader(test.body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "token")
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		// protojson varies the blank behind "proto:" on purpose.
		if got := strings.ReplaceAll(string(answer), "\u00a0", " "); err != nil || resp.StatusCode != test.code || got != test.answer {
			t.Errorf("%s %s: %v\n%d %s\nwant\n%d %s", test.request, test.body, err, resp.StatusCode, got, test.code, test.answer)
		}
		if kind := resp.Header.Get("Content-Type"); kind != "application/json" {
			t.Errorf("%s: the answer is %s", test.request, kind)
		}
		if path == "/v3/watch" && method == "POST" {
			return // the test's watch ends only once
		}
	}
}

// TestWatchGoesOn has a client that said all it had to say, gets its answers, and goes away.
func TestWatchGoesOn(t *testing.T) {
	s, e := serve(t)
	ctx, cancel := context.WithCancel(t.Context())
	r, err := http.NewRequestWithContext(ctx, "POST", s.URL+"/v3/watch", strings.NewReader(`{"create_request":{}}`))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if line, err := bufio.NewReader(resp.Body).ReadString('\n'); err != nil || line != `{"result":{"watch_id":"1","created":true}}`+"\n" {
		t.Error(line, err)
	}
	cancel()
	<-e.ended
}

func TestWebSocket(t *testing.T) {
	s, e := serve(t)
	conn, _, err := websocket.Dial(t.Context(), s.URL+"/v3/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	for id := range 3 {
		if err := conn.Write(t.Context(), websocket.MessageText, []byte(`{"create_request":{}}`)); err != nil {
			t.Fatal(err)
		}
		_, answer, err := conn.Read(t.Context())
		if want := fmt.Sprintf(`{"result":{"watch_id":"%d","created":true}}`, id+1); err != nil || string(answer) != want {
			t.Errorf("%s %v, want %s", answer, err, want)
		}
	}
	conn.CloseNow()
	<-e.ended
}

func FuzzRequest(f *testing.F) {
	for _, seed := range []string{`{}`, `{"key":"YQ==","limit":"1"}`, `[1]`, `{"key":"YQ=="`, "\x00", `{"key":null,"sort_order":3}`, `{"create_request":{"filters":["NOPUT",7]}}{}`} {
		f.Add([]byte(seed))
	}
	g := New(1000)
	etcdserverpb.RegisterKVServer(g, echo{})
	f.Fuzz(func(t *testing.T, body []byte) {
		w := httptest.NewRecorder()
		g.ServeHTTP(w, httptest.NewRequest("POST", "/v3/kv/range", strings.NewReader(string(body))))
		if w.Code != 200 && w.Code != 400 && w.Code != 429 {
			t.Errorf("%q: %d %s", body, w.Code, w.Body)
		}
	})
}
