package secret

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/caller"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A request is a JSON list of names, sent to path on layout.JoinPort with the node's certificate.
// The response lists those of the secrets that exist and that the node earns.
const (
	path        = "/v1/secrets"
	maxBatch    = 32 // names in a request
	maxRequest  = 2 * maxBatch * maxName
	requestTime = 10 * time.Second
)

// A Server gives nodes their secrets, on a replica.
type Server struct {
	Store clientv3.KV // with the role operator
	// Trust returns the replica's own, which after a restore may be ahead of the store's.
	Trust func() registry.Trust
	Log   *logrus.Entry
}

func (s Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	refuse := func(err error) {
		s.Log.WithError(err).WithField("from", r.RemoteAddr).Warn("refused a request for secrets")
		http.Error(w, err.Error(), http.StatusForbidden)
	}
	chain := r.TLS.PeerCertificates
	if err := caller.Verify(chain, layout.Node, s.Trust(), time.Now()); err != nil {
		refuse(err)
		return
	}
	var names []string
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest)).Decode(&names)
	if err != nil || len(names) > maxBatch {
		http.Error(w, fmt.Sprintf("expected a JSON list of up to %d names", maxBatch), http.StatusBadRequest)
		return
	}
	stored, err := s.read(r.Context(), chain[0], names)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	if err := authenticate(chain, stored.node, stored.trust, time.Now()); err != nil {
		refuse(err)
		return
	}
	earned := []Secret{}
	for _, one := range stored.secrets {
		log := s.Log.WithFields(logrus.Fields{"node": stored.node.Name, "name": one.Name, "version": one.Version})
		if !Earns(stored.node, one.Selector) {
			log.Warn("refused a secret to a node that does not match its selector")
			continue
		}
		log.Info("sent a secret")
		earned = append(earned, one)
	}
	_ = json.NewEncoder(w).Encode(earned) // the node asks again
}

// A snapshot is what one request depends on.
type snapshot struct {
	node    registry.Node
	trust   registry.Trust
	secrets []Secret
}

// read needs no quorum, so that nodes can boot without one. It reads ONE revision: a replica that
// is behind gives a node only values that the node has earned at some time.
func (s Server) read(ctx context.Context, leaf *x509.Certificate, names []string) (snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	var stored snapshot
	queries := []keyspace.Query{registry.Nodes.At(leaf.Subject.CommonName).To(&stored.node), registry.TrustKey.To(&stored.trust)}
	entries := make([]keyspace.Entry[Secret], len(names))
	for i, name := range names {
		queries = append(queries, valueKeys.At(name).ToEntry(&entries[i]))
	}
	if _, err := keyspace.FetchAll(ctx, s.Store, queries, keyspace.Stale()); err != nil {
		return stored, fmt.Errorf("cannot read the store: %w", err)
	}
	for i, e := range entries {
		if err := checkStored(names[i], e.Value); err == nil {
			stored.secrets = append(stored.secrets, e.Value)
		} else if e.Exists() { // it must not hold up the others
			s.Log.WithError(err).Warn("skipped a secret")
		}
	}
	return stored, nil
}
