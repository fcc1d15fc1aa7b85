package secret

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A fixture is a store with the secrets db and web, and a node that earns db.
type fixture struct {
	*callertest.Cluster
	t        *testing.T
	store    *clientv3.Client
	node     registry.Node
	versions map[string]string
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{Cluster: callertest.New(t), t: t, store: storetest.Start(t).Client(), node: labeled(t, "", "role=db"), versions: map[string]string{}}
	f.node.Name, f.node.ID = callertest.Name, callertest.ID
	put(f, layout.Nodes+f.node.Name, f.node)
	put(f, layout.Trust, f.Trust)
	for _, name := range []string{"db", "web"} {
		spec, err := set(t, f.store, name, "value of "+name, "role="+name)
		require.NoError(t, err)
		f.versions[name] = spec.Version
	}
	return f
}

func put[T any](f *fixture, key string, value T) {
	data, err := json.Marshal(value)
	require.NoError(f.t, err)
	_, err = f.store.Put(deadline(f.t), key, string(data))
	require.NoError(f.t, err)
}

func (f *fixture) listen(handler http.Handler) string {
	server := httptest.NewUnstartedServer(handler)
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert, Certificates: []tls.Certificate{*f.Issue("r", "r", layout.Replica)}}
	server.StartTLS()
	f.t.Cleanup(server.Close)
	return server.URL
}

func (f *fixture) serve(own registry.Trust) string {
	return f.listen(Server{Store: f.store, Trust: func() registry.Trust { return own }, Log: storetest.Quiet()})
}

// fetch asks for secrets, and returns the values that it got.
func (f *fixture) fetch(as *tls.Certificate, wanted map[string]string, replicas ...string) (values string, err error) {
	secrets, err := Client{TLS: f.ClientTLS(as), Replicas: func() []string { return replicas }}.Fetch(deadline(f.t), wanted)
	for _, s := range secrets {
		values += string(s.Value)
	}
	return values, err
}

func TestOnlyTheNodeGetsItsSecrets(t *testing.T) {
	f := newFixture(t)
	replica := f.serve(f.Trust)
	callers := f.Callers(layout.Node)
	callers["an earlier node of that name"] = callertest.Caller{Certificate: f.Issue(callertest.Name, "earlier", layout.Node)}
	callers["no member"] = callertest.Caller{Certificate: f.Issue("n2", callertest.ID, layout.Node)}
	callers["no member, and no ID"] = callertest.Caller{Certificate: f.Issue("", "", layout.Node)}
	for name, c := range callers {
		want, reason := "", "permission denied"
		if c.Allowed {
			want, reason = "value of db", "cannot get web from a replica"
		}
		got, err := f.fetch(c.Certificate, f.versions, replica)
		if got != want || !strings.Contains(fmt.Sprint(err), reason) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestTheReplicaDecidesByItsOwnRecords(t *testing.T) {
	f := newFixture(t)
	revoking := registry.Trust{CAs: f.Trust.CAs, Revoked: map[string]time.Time{callertest.ID: {}}}
	leaving, claiming := f.node, f.node
	leaving.Leaving = true
	claiming.Granted = nil
	for name, c := range map[string]struct {
		node        registry.Node
		own, stored registry.Trust
		want        string
	}{
		"member":                 {f.node, f.Trust, f.Trust, "value of db"},
		"being removed":          {leaving, f.Trust, f.Trust, ""},
		"its own label":          {claiming, f.Trust, f.Trust, ""},
		"revoked just now":       {f.node, f.Trust, revoking, ""},
		"revoked after a backup": {f.node, revoking, f.Trust, ""},
		"the store has lost CAs": {f.node, f.Trust, registry.Trust{}, ""},
	} {
		put(f, layout.Nodes+f.node.Name, c.node)
		put(f, layout.Trust, c.stored)
		if got, err := f.fetch(f.Issue(callertest.Name, callertest.ID, layout.Node), f.versions, f.serve(c.own)); got != c.want {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestFetch(t *testing.T) {
	f := newFixture(t)
	node, replica := f.Issue(callertest.Name, callertest.ID, layout.Node), f.serve(f.Trust)
	older := f.listen(http.NotFoundHandler())
	garbled := f.listen(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`[{"selector":"hunter2=!"}]`)) }))
	wanted := map[string]string{"db": f.versions["db"]}
	if got, err := f.fetch(node, wanted, older, garbled, replica); got != "value of db" || err != nil {
		t.Errorf("past two bad replicas: %q, %v", got, err)
	}
	_, err := f.fetch(node, wanted, older, garbled)
	if text := fmt.Sprint(err); !strings.Contains(text, "404 page not found") || strings.Contains(text, "hunter2") {
		t.Errorf("only bad replicas: %v", err)
	}
	if got, err := f.fetch(node, map[string]string{"db": "newer"}, replica); got != "" || err == nil {
		t.Errorf("from a replica that is behind: %q, %v", got, err)
	}
	for i := range maxBatch { // with db, more than one request
		spec, err := set(t, f.store, fmt.Sprintf("%063d", i), strings.Repeat("x", MaxSize), "")
		require.NoError(t, err)
		wanted[spec.Name] = spec.Version
	}
	if got, err := f.fetch(node, wanted, replica); len(got) != maxBatch*MaxSize+len("value of db") || err != nil {
		t.Errorf("the largest secrets: %d bytes, %v", len(got), err)
	}
}
