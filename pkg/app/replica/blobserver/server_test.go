package blobserver

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/app/store/gateway"
	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A serverFleet has a Server, and no running nodes.
type serverFleet struct {
	*fleet
	server  *Server
	callers *callertest.Cluster
}

func newServerFleet(t *testing.T) serverFleet {
	f := serverFleet{fleet: newFleet(t), callers: callertest.New(t)}
	f.server = &Server{Root: local.Root(t.TempDir()), Store: f.store, Log: storetest.Quiet(), Trust: func() registry.Trust { return f.callers.Trust }}
	return f
}

func (f serverFleet) ask(chain []*x509.Certificate, method, path, body string) *httptest.ResponseRecorder {
	request, response := httptest.NewRequest(method, blobstore.Path+path, strings.NewReader(body)), httptest.NewRecorder()
	request.TLS = &tls.ConnectionState{PeerCertificates: chain}
	f.server.ServeHTTP(response, request)
	return response
}

func (f serverFleet) as(role layout.Role) []*x509.Certificate {
	return f.callers.Chain(f.callers.Issue(callertest.Name, callertest.ID, role))
}

// deployer returns a certificate for the group shop, whose CA the cluster may trust.
func (f serverFleet) deployer(id string, trusted bool) []*x509.Certificate {
	ca, err := pki.NewCA(nil)
	require.NoError(f, err)
	text, err := ca.IssuePair(pki.Subject{Name: "ci", Role: layout.Deployer, ID: id, Groups: "shop"}, time.Now(), time.Hour)
	require.NoError(f, err)
	if trusted {
		f.callers.Trust.CAs += pki.Encode(ca.Cert)
	}
	return pki.Certificates(text)
}

func (f serverFleet) selector(text string) rollout.Selector {
	s, err := rollout.ParseSelector(text)
	require.NoError(f, err)
	return s
}

// revision stores the document and the definitions of a revision of the group shop.
func (f serverFleet) revision(number int, selector string, entries ...project.Entry) rollout.Revision {
	text := project.Manifest{Compose: project.Format, Services: entries}.Encode()
	r := rollout.Revision{Number: number, Digest: rollout.Digest(text), Selector: f.selector(selector)}
	f.put(string(keys.Document("shop", r.Digest)), string(text))
	for _, e := range entries {
		r.Services = append(r.Services, e.Placement)
		f.put(string(keys.Definition("shop", e.DefinitionID)), "the values")
	}
	return r
}

func definitionID(n int) string { return fmt.Sprintf("%032x", n) }

func TestWhichNodesGetADefinition(t *testing.T) {
	f := newServerFleet(t)
	onDB := project.Placement{Constraints: f.selector("db")}
	f.put(layout.GroupRollouts+"shop", encode(rollout.Rollout{
		Stable: f.revision(1, "zone=a", project.Entry{DefinitionID: definitionID(0)}),
		Target: f.revision(3, "zone", project.Entry{DefinitionID: definitionID(1)}, project.Entry{DefinitionID: definitionID(2), Placement: onDB},
			project.Entry{DefinitionID: definitionID(3), Placement: onDB, Private: true}),
	}))
	f.revision(2, "zone", project.Entry{DefinitionID: definitionID(4)})
	const all, itsID = `"labels":{"zone":"a","db":""},`, `"id":"` + callertest.ID + `"`
	for record, want := range map[string]string{
		all + `"granted":{"zone":"a","db":""},` + itsID: "0123",
		all + `"granted":{"zone":"a"},` + itsID:         "012",
		all + `"granted":{"db":""},` + itsID:            "012",
		`"labels":{"zone":"b"},` + itsID:                "1",
		`"labels":{"db":""},` + itsID:                   "",
		all + `"leaving":true,` + itsID:                 "",
		all + `"id":"of a later node"`:                  "",
	} {
		f.put(layout.Nodes+callertest.Name, `{"name":"n1",`+record+"}")
		got, node := "", f.as(layout.Node)
		for n := range 5 {
			if strings.Contains(f.ask(node, http.MethodGet, "shop/"+blobstore.Definitions+"/"+definitionID(n), "").Body.String(), "the values") {
				got += fmt.Sprint(n)
			}
		}
		if got != want {
			t.Errorf("%s gets the parts %q, want %q", record, got, want)
		}
	}
}

func TestWhoMayUseAServer(t *testing.T) {
	f := newServerFleet(t)
	const image = "the image"
	blob, definition := "shop/"+blobstore.Blobs+"/"+rollout.Digest([]byte(image)), "shop/"+blobstore.Definitions+"/"+definitionID(1)
	f.put(layout.GroupRollouts+"shop", encode(rollout.Rollout{Target: f.revision(1, "", project.Entry{DefinitionID: definitionID(1), Blobs: []string{rollout.Digest([]byte(image))}})}))
	f.put(layout.Nodes+callertest.Name, `{"name":"n1","id":"`+callertest.ID+`"}`)
	require.NoError(f, blobstore.Write(f.server.blobs().File("shop", rollout.Digest([]byte(image))), rollout.Digest([]byte(image)), strings.NewReader(image)))
	check := func(name string, chain []*x509.Certificate, reads, writes, relays bool) {
		t.Helper()
		for _, call := range []struct {
			method, path, body string
			allowed            bool
		}{{http.MethodGet, definition, "", reads}, {http.MethodGet, blob, "", reads}, {http.MethodPut, blob, image, writes}, {http.MethodPost, gateway.Path, "", relays}} {
			response := f.ask(chain, call.method, call.path, call.body)
			leaks := strings.Contains(response.Body.String(), "the values") || strings.Contains(response.Body.String(), image)
			want := map[bool]int{true: http.StatusOK, false: http.StatusForbidden}[call.allowed]
			if response.Code != want || leaks != (call.allowed && call.method == http.MethodGet) {
				t.Errorf("%s, %s %s: got %d %s", name, call.method, call.path, response.Code, response.Body)
			}
		}
	}
	for _, role := range []layout.Role{layout.Node, layout.Operator} {
		for name, c := range f.callers.Callers(role) {
			if chain := f.callers.Chain(c.Certificate); chain != nil { // the join port requires one
				reads := c.Allowed || name == "role node" || name == "role operator"
				check(name, chain, reads, reads && pki.HasRole(chain[0], layout.Operator), false)
			}
		}
	}
	f.callers.Trust.Revoked["stolen"] = time.Time{}
	check("a deployer", f.deployer("ci", true), true, true, true)
	check("a revoked deployer", f.deployer("stolen", true), false, false, false)
	check("another cluster's deployer", f.deployer("ci", false), false, false, false)
	if response := f.ask(f.deployer("ci", true), http.MethodGet, "other/"+blobstore.Definitions+"/"+definitionID(1), ""); response.Code != http.StatusForbidden {
		t.Errorf("a deployer of another group: got %d", response.Code)
	}
	if response := f.ask(f.as(layout.Node), http.MethodGet, "shop/"+blobstore.Blobs+"/"+rollout.Digest(nil), ""); response.Code != http.StatusForbidden {
		t.Errorf("an image that the node does not run: got %d", response.Code)
	}
}

func TestAServerRefusesMalformedRequests(t *testing.T) {
	f := newServerFleet(t)
	operator, blobs, path := f.as(layout.Operator), "/"+blobstore.Blobs+"/", "/"+blobstore.Definitions+"/"
	for _, call := range [][2]string{
		{http.MethodPut, ".." + blobs + rollout.Digest(nil)}, {http.MethodGet, "shop" + blobs + "../" + rollout.Digest(nil)[3:]}, {http.MethodGet, "shop" + path + "salt"},
		{http.MethodGet, "shop" + blobs + definitionID(1)}, {http.MethodGet, "shop" + path + rollout.Digest(nil)},
		{http.MethodGet, "shop" + blobs + strings.Repeat("z", 64)},
		{http.MethodPost, "shop/other"}, {http.MethodGet, "shop/" + blobstore.Blobs}, {http.MethodPut, backupsOfShop}, {http.MethodGet, "../" + blobstore.Backups},
		{http.MethodPut, "shop" + path + definitionID(1)}, {http.MethodDelete, "shop" + blobs + rollout.Digest(nil)},
	} {
		want := http.StatusBadRequest
		if strings.Contains(call[1], "..") { // a ServeMux only names the clean path
			want = http.StatusTemporaryRedirect
		}
		if response := f.ask(operator, call[0], call[1], "{}"); response.Code != want {
			t.Errorf("%s: got %d", call, response.Code)
		}
	}
	if response := f.ask(f.deployer("ci", true), http.MethodPost, gateway.Path, "\xff"); response.Code != http.StatusBadRequest {
		t.Errorf("a damaged transaction: got %d", response.Code)
	}
	response := f.ask(operator, http.MethodPut, "shop"+blobs+rollout.Digest(nil), "another image")
	if left, err := os.ReadDir(f.server.blobs().File("shop", "")); response.Code == http.StatusOK || len(left) > 0 {
		t.Errorf("an image with another digest: got %d, and %v, %v", response.Code, left, err)
	}
}

func TestOnlyOldUnusedImagesAreDeleted(t *testing.T) {
	f := newServerFleet(t)
	old := time.Now().Add(-blobstore.Grace - time.Minute)
	names := []string{"in the history", "just uploaded", "about to be used", "unused"}
	path := func(name string) string { return f.server.blobs().File("shop", rollout.Digest([]byte(name))) }
	for _, name := range names {
		require.NoError(f, blobstore.Write(path(name), rollout.Digest([]byte(name)), strings.NewReader(name)))
		if name != "just uploaded" {
			require.NoError(f, os.Chtimes(path(name), old, old))
		}
	}
	f.ask(f.as(layout.Operator), http.MethodHead, "shop/"+blobstore.Blobs+"/"+rollout.Digest([]byte("about to be used")), "")
	earlier := f.revision(1, "", project.Entry{Blobs: []string{rollout.Digest([]byte("in the history"))}})
	earlier.Services = nil // as the nodectl of an earlier release leaves it
	used, err := f.server.usedBlobs(t.Context(), map[string]rollout.Group{"shop": {Revisions: []rollout.Revision{earlier, f.revision(2, "", project.Entry{})}}})
	require.NoError(f, err)
	f.server.blobs().Sweep(used)
	for _, name := range names {
		if _, err := os.Stat(path(name)); (err != nil) != (name == "unused") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOnlyAMemberGetsTheImagesOfAMove(t *testing.T) {
	f := newServerFleet(t)
	f.put(string(transfer.Claims.At("shop")), `{"blobs":{"n1":["moved"]}}`)
	node := f.as(layout.Node)
	f.put(layout.Nodes+"n1", `{"name":"n1","id":"`+node[0].Subject.SerialNumber+`"}`)
	require.NoError(t, f.server.mayRun(t.Context(), node, "shop", "moved"))
	require.ErrorContains(t, f.server.mayRun(t.Context(), node, "shop", "other"), "does not run that service")

	withoutID := f.callers.Chain(f.callers.Issue("gone", "", layout.Node))
	require.ErrorContains(t, f.server.mayRun(t.Context(), withoutID, "shop", "moved"), "not a member")
}

// A fleet is a real store with no running node.
type fleet struct {
	*testing.T
	store *clientv3.Client
}

func newFleet(t *testing.T) *fleet { return &fleet{t, storetest.Start(t).Client()} }

func (f *fleet) put(key, value string) {
	_, err := f.store.Put(f.Context(), key, value)
	require.NoError(f, err)
}

func TestADeployerMayUseOnlyTheSelectorInEffect(t *testing.T) {
	f := newServerFleet(t)
	stable := rollout.Revision{Number: 1, Selector: f.selector("role=web")}
	failed := rollout.Revision{Number: 2, Strategy: rollout.Strategy{Parallel: 1}, Timeout: time.Minute, Author: "ci"}
	f.put(layout.Specs+"shop", encode(rollout.Group{Revisions: []rollout.Revision{stable, failed}}))
	f.put(layout.GroupRollouts+"shop", encode(rollout.Rollout{Stable: stable, Target: failed, Phase: rollout.Reverted}))
	for _, test := range []struct {
		selector string
		want     int
	}{{"", http.StatusForbidden}, {"role=web", http.StatusOK}} {
		added := failed
		added.Number, added.Selector = 3, f.selector(test.selector)
		put := &pb.PutRequest{Key: []byte(layout.Specs + "shop"), Value: []byte(encode(rollout.Group{Revisions: []rollout.Revision{stable, failed, added}}))}
		body, err := proto.Marshal(&pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}}})
		require.NoError(f, err)
		if response := f.ask(f.deployer("ci", true), http.MethodPost, gateway.Path, string(body)); response.Code != test.want {
			t.Errorf("%q: got %d %s", test.selector, response.Code, response.Body)
		}
	}
}

// encode returns a value as the store has it.
func encode[T any](value T) string { return keyspace.Key[T]("").Encode(value) }
