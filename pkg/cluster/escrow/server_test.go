package escrow

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A replica has one member in its store.
type replica struct {
	fixture
	*callertest.Cluster
	server Server
	ctx    context.Context
}

func newReplica(t *testing.T) *replica {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	r := &replica{fixture: newFixture(t), Cluster: callertest.New(t), ctx: ctx}
	r.server = Server{Store: storetest.Start(t).Client(), Trust: func() registry.Trust { return r.Trust }, Log: storetest.Quiet()}
	put(r, layout.Nodes+callertest.Name, registry.Node{Name: callertest.Name, ID: callertest.ID})
	return r
}

func (r *replica) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func put[T any](r *replica, key string, value T) {
	data, err := json.Marshal(value)
	r.must(err)
	_, err = r.server.Store.Put(r.ctx, key, string(data))
	r.must(err)
}

// send makes a request, with a certificate unless that is nil.
func send[T any](r *replica, as *tls.Certificate, path string, message T) *httptest.ResponseRecorder {
	body, err := json.Marshal(message)
	r.must(err)
	request, response := httptest.NewRequest(http.MethodPost, "https://replica"+path, bytes.NewReader(body)), httptest.NewRecorder()
	if as != nil {
		request.TLS.PeerCertificates = r.Chain(as)
	}
	r.server.ServeHTTP(response, request)
	return response
}

func TestWhoDeposits(t *testing.T) {
	r := newReplica(t)
	callers := r.Callers(layout.Node)
	callers["an earlier node of that name"] = callertest.Caller{Certificate: r.Issue(callertest.Name, "earlier", layout.Node)}
	callers["no member"] = callertest.Caller{Certificate: r.Issue("n2", callertest.ID, layout.Node)}
	for name, c := range callers {
		code := send(r, c.Certificate, depositPath, sealed.Deposit{Key: []byte("key"), Ticket: name, Policy: r.policy}).Code
		a, _, err := read(r.ctx, r.server.Store, callertest.Name)
		r.must(err)
		want := http.StatusForbidden
		if c.Allowed {
			want = http.StatusOK
		}
		if stored := a.record.Ticket == name; code != want || stored != c.Allowed {
			t.Errorf("%s: status %d, stored %t", name, code, stored)
		}
	}
}

func TestMalformedRequestsAreRefused(t *testing.T) {
	r := newReplica(t)
	for _, path := range []string{depositPath, appealPath} {
		response := send(r, r.Issue(callertest.Name, callertest.ID, layout.Node), path, map[string]string{"node": callertest.Name, "policy": "", "state": ""})
		if response.Code != http.StatusForbidden || !strings.Contains(response.Body.String(), "in JSON") {
			t.Errorf("%s: %d %s", path, response.Code, response.Body)
		}
	}
}

func TestWhoGetsASeal(t *testing.T) {
	r := newReplica(t)
	trusting := r.Trust
	revoking := registry.Trust{CAs: trusting.CAs, Revoked: map[string]time.Time{callertest.ID: {}}}
	for name, c := range map[string]struct {
		node        string
		own, stored registry.Trust
		approved    bool
		want        [2]int // for two appeals in a row
	}{
		"approved":               {callertest.Name, trusting, trusting, true, [2]int{http.StatusOK, http.StatusAccepted}},
		"not approved":           {callertest.Name, trusting, trusting, false, [2]int{http.StatusAccepted, http.StatusAccepted}},
		"another node":           {"n2", trusting, trusting, true, [2]int{http.StatusForbidden, http.StatusForbidden}},
		"revoked just now":       {callertest.Name, trusting, revoking, true, [2]int{http.StatusForbidden, http.StatusForbidden}},
		"revoked after a backup": {callertest.Name, revoking, trusting, true, [2]int{http.StatusForbidden, http.StatusForbidden}},
	} {
		put(r, layout.Trust, trusting)
		put(r, layout.Escrow+callertest.Name, record{Deposit: sealed.Deposit{Key: []byte("key"), Ticket: "ticket", Policy: r.policy}, Appeal: &r.update})
		if c.approved {
			_, err := Approve(r.ctx, r.server.Store, callertest.Name, "")
			r.must(err)
		}
		put(r, layout.Trust, c.stored)
		r.Trust = c.own
		for i, want := range c.want {
			response := send(r, nil, appealPath, appeal{c.node, "ticket", r.update})
			if response.Code != want || json.Valid(response.Body.Bytes()) != (want == http.StatusOK) {
				t.Errorf("%s, appeal %d: %d %s", name, i+1, response.Code, response.Body)
			}
		}
	}
}

func TestWhomALockedNodeAsks(t *testing.T) {
	ours, theirs := callertest.New(t), callertest.New(t)
	config, err := strangerTLS(ours.Trust.CAs)
	if err != nil {
		t.Fatal(err)
	}
	for _, role := range []layout.Role{layout.Replica, layout.Node, layout.Operator, layout.Engine, layout.Application} {
		for _, issuer := range []*callertest.Cluster{ours, theirs} {
			err := config.VerifyConnection(tls.ConnectionState{PeerCertificates: issuer.Chain(issuer.Issue("r", "r", role))})
			if want := role == layout.Replica && issuer == ours; (err == nil) != want {
				t.Errorf("the role %s, of its cluster: %t: %v", role, issuer == ours, err)
			}
		}
	}
}
