//go:build !client

// Package blobserver serves a replica's blob store. It gives the definitions and built images of services to the nodes that run
// them, and writes groups for deployers.
// It runs in a replica's noded, where package agent mounts it on the join port.
package blobserver

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/app/store/gateway"
	"github.com/corebox-os/corebox/pkg/app/store/placement"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/caller"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Server runs on each replica. It gives the definitions of Compose projects to the nodes that run them,
// and keeps the images that no registry has.
type Server struct {
	Root  local.Root
	Store *clientv3.Client // with the role operator
	Trust func() registry.Trust
	Log   *logrus.Entry
	// Call makes a request of the node's helper process.
	Call func(context.Context, transfer.Request) (transfer.Reply, error)

	transfers atomic.Int32
	searcher  searcher
	register  sync.Once
	mux       http.ServeMux
}

// A route is below blobstore.Path, on the join port.
type route struct {
	Pattern  string // as for http.ServeMux
	idDigits int    // of the wildcard id, which is hexadecimal
	may      func(ctx context.Context, chain []*x509.Certificate, group, id string) error
	serve    func(w http.ResponseWriter, r *http.Request, group, id string)
}

func (d *Server) routes() []route {
	const group = blobstore.Path + "{group}/"
	return []route{
		{Pattern: "GET " + group + blobstore.Backups, may: d.keepsData, serve: d.serveBackups},
		{Pattern: "GET " + group + blobstore.Definitions + "/{id}", idDigits: 32, may: d.mayRead, serve: d.serveDefinition},
		{Pattern: "GET " + group + blobstore.Blobs + "/{id}", idDigits: 64, may: d.mayRead, serve: d.blobs().Serve},
		{Pattern: "PUT " + group + blobstore.Blobs + "/{id}", idDigits: 64, may: d.mayWrite, serve: d.blobs().Serve},
		{Pattern: "POST " + group + blobstore.Blobs, may: d.mayWrite, serve: d.serveGather},
		{Pattern: "GET " + group + blobstore.Images + "/{id}", idDigits: 64, may: d.mayPull, serve: d.serveImage},
		{Pattern: "POST " + group + blobstore.Images + "/{id}", idDigits: 64, may: d.mayPull, serve: d.serveImage},
		{Pattern: "GET " + group + blobstore.Images + "/{id}/{digest}", idDigits: 64, may: d.mayPull, serve: d.serveImage},
		{Pattern: "GET " + group + blobstore.Bundles + "/{id}", idDigits: 64, may: d.isOperator, serve: d.blobs().ServeBundle},
	}
}

func (d *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d.register.Do(func() {
		d.mux.HandleFunc("/", refuseUnknown)
		d.mux.HandleFunc(blobstore.Path+gateway.Path, d.serveTxn)
		for _, route := range d.routes() {
			d.mux.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) { d.serve(w, r, route) })
		}
	})
	d.mux.ServeHTTP(w, r)
}

func refuseUnknown(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "no such request", http.StatusBadRequest)
}

func (d *Server) serve(w http.ResponseWriter, r *http.Request, route route) {
	group, id := r.PathValue("group"), r.PathValue("id")
	if registry.CheckName(group) != nil || !rollout.IsHex(id, route.idDigits) {
		refuseUnknown(w, r)
		return
	}
	if err := route.may(r.Context(), r.TLS.PeerCertificates, group, id); err != nil {
		d.Log.WithError(err).WithFields(logrus.Fields{"from": r.RemoteAddr, "group": group, "route": route.Pattern}).Warn("refused a request for a Compose project")
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	route.serve(w, r, group, id)
}

func (d *Server) mayRead(ctx context.Context, chain []*x509.Certificate, group, id string) error {
	if pki.HasRole(chain[0], layout.Node) {
		return d.mayRun(ctx, chain, group, id)
	}
	return d.mayWrite(ctx, chain, group, id)
}

// mayRun returns nil if the client is a node that runs a service with this definition or blob, in the
// revision that is rolled out or in the last good revision.
func (d *Server) mayRun(ctx context.Context, chain []*x509.Certificate, group, id string) error {
	n, err := d.member(ctx, chain)
	if err != nil {
		return err
	}
	if isExpected(ctx, d.Store, group, n.Name, id) {
		return nil
	}
	return d.runs(ctx, n, group, func(e *project.Entry) bool { return e.DefinitionID == id || slices.Contains(e.Blobs, id) })
}

// member returns the node that has a certificate.
func (d *Server) member(ctx context.Context, chain []*x509.Certificate) (n registry.Node, err error) {
	if err := caller.Verify(chain, layout.Node, d.Trust(), time.Now()); err != nil {
		return n, err
	}
	subject := chain[0].Subject
	n, err = registry.Nodes.At(subject.CommonName).Get(ctx, d.Store)
	if err != nil {
		return n, err
	}
	if n.ID == "" || n.ID != subject.SerialNumber || n.Leaving { // an earlier node may have had the same name
		return n, fmt.Errorf("permission denied: %s is not a member of the cluster", subject.CommonName)
	}
	return n, nil
}

// runs returns nil if a node is entitled to one of the services that selects chooses. selects may also mark a service as private.
func (d *Server) runs(ctx context.Context, n registry.Node, group string, selects func(*project.Entry) bool) error {
	state, err := keys.Rollouts.At(group).Get(ctx, d.Store)
	if err != nil {
		return err
	}
	n = records.WithFacts(n)
	refusal := errors.New("permission denied: the node does not run that service")
	for _, r := range []rollout.Revision{state.Goal(), state.Stable} {
		if r.For(n.Labels).IsZero() {
			continue
		}
		m, err := d.manifest(ctx, group, r.Digest)
		if err != nil {
			return err
		}
		for i, e := range m.Services {
			if i < len(r.Services) { // which has the data nodes that the coordinator has added
				e.DataNode = r.Services[i].DataNode
			}
			if !selects(&e) || !e.Matches(n.Labels) {
				continue
			}
			if placement.Earns(n, r.Selector, e) {
				return nil
			}
			refusal = fmt.Errorf("permission denied: the node matches only by labels that it chose itself; grant them with 'nodectl label %s KEY=VALUE', or those of corebox.yaml with 'nodectl admit %[1]s'", n.Name)
		}
	}
	return refusal
}

// manifest returns the zero value for a document that is none.
func (d *Server) manifest(ctx context.Context, group, digest string) (project.Manifest, error) {
	text, err := keys.Document(group, digest).Get(ctx, d.Store)
	if err != nil || !project.IsManifest(text) {
		return project.Manifest{}, err
	}
	return project.ParseManifest(text)
}

func (d *Server) serveDefinition(w http.ResponseWriter, r *http.Request, group, id string) {
	packed, err := keys.Definition(group, id).Get(r.Context(), d.Store)
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case packed == nil:
		http.Error(w, "the store has no such service", http.StatusNotFound)
	default:
		_, _ = w.Write(packed) // the node checks it, and asks again
	}
}

// mayWrite returns nil if the client may set the group.
func (d *Server) mayWrite(_ context.Context, chain []*x509.Certificate, group, _ string) error {
	groups := gateway.GroupsOf(chain[0])
	switch {
	case groups == nil:
		return caller.Verify(chain, layout.Operator, d.Trust(), time.Now())
	case !slices.Contains(groups, group):
		return gateway.NotAllowed(groups)
	}
	return caller.Verify(chain, layout.Deployer, d.Trust(), time.Now())
}

// isOperator admits the other replicas.
func (d *Server) isOperator(_ context.Context, chain []*x509.Certificate, _, _ string) error {
	return caller.Verify(chain, layout.Operator, d.Trust(), time.Now())
}

func (d *Server) serveTxn(w http.ResponseWriter, r *http.Request) {
	chain := r.TLS.PeerCertificates
	if err := caller.Verify(chain, layout.Deployer, d.Trust(), time.Now()); err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	gateway.Deployer{Name: chain[0].Subject.CommonName, Groups: gateway.GroupsOf(chain[0]), Store: d.Store}.Serve(w, r, d.Log)
}

// isExpected reports whether a claim lets a node get a file of a built image.
func isExpected(ctx context.Context, store clientv3.KV, group, node, blob string) bool {
	claim, _ := transfer.Claims.At(group).Get(ctx, store) // the caller's next read reports the store
	return slices.Contains(claim.Blobs[node], blob)
}
