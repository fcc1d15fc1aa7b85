//go:build !client

package escrow

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/caller"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// All requests are JSON, sent to layout.JoinPort.
const (
	// depositPath takes a sealed.Deposit, with the node's certificate.
	depositPath = "/v1/escrow/deposit"
	// appealPath takes an appeal, with any certificate. The response is 202 or a tpm.Sealed.
	appealPath = "/v1/escrow/appeal"
	// volumePath takes a VolumeKey, with the node's certificate.
	volumePath = "/v1/escrow/volume"

	maxMessage  = 16 << 10
	requestTime = 10 * time.Second
)

type appeal struct {
	Node   string     `json:"node"`
	Ticket string     `json:"ticket"`
	State  tpm.Policy `json:"state"`
}

// A Server takes deposits and appeals, on a replica.
type Server struct {
	Store clientv3.KV // with the role operator
	// Trust returns the replica's own, which after a restore may be ahead of the store's.
	Trust func() registry.Trust
	Log   *logrus.Entry
}

func (s Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTime)
	defer cancel()
	body := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxMessage))
	var err error
	var granted tpm.Sealed
	switch r.URL.Path {
	case depositPath:
		err = s.deposit(ctx, r, body)
	case volumePath:
		err = s.depositVolumeKey(ctx, r, body)
	case appealPath:
		granted, err = s.appeal(ctx, r, body)
	default:
		http.NotFound(w, r)
		return
	}
	_, refused := errors.AsType[refusal](err)
	switch {
	case err == nil:
		_ = json.NewEncoder(w).Encode(granted) // the node asks again
	case errors.Is(err, errWaiting):
		http.Error(w, err.Error(), http.StatusAccepted)
	case refused:
		s.Log.WithError(err).WithField("from", r.RemoteAddr).Warn("refused a request about the key of a disk")
		http.Error(w, err.Error(), http.StatusForbidden)
	default:
		http.Error(w, "cannot use the store: "+err.Error(), http.StatusServiceUnavailable)
	}
}

func (s Server) deposit(ctx context.Context, r *http.Request, body *json.Decoder) error {
	chain := r.TLS.PeerCertificates
	if err := caller.Verify(chain, layout.Node, s.Trust(), time.Now()); err != nil {
		return refusal(err.Error())
	}
	var d sealed.Deposit
	if body.Decode(&d) != nil {
		return refusal("expected a deposit in JSON")
	}
	subject := chain[0].Subject
	return update(ctx, s.Store, subject.CommonName, func(a *account) error { return a.deposit(subject.SerialNumber, d) })
}

func (s Server) appeal(ctx context.Context, r *http.Request, body *json.Decoder) (granted tpm.Sealed, err error) {
	var request appeal
	if body.Decode(&request) != nil || registry.CheckName(request.Node) != nil {
		return granted, refusal("expected an appeal in JSON")
	}
	err = update(ctx, s.Store, request.Node, func(a *account) (err error) {
		if _, revoked := s.Trust().Revoked[a.node.ID]; revoked {
			a.node = registry.Node{}
		}
		granted, err = a.appeal(request.Ticket, request.State, time.Now())
		return err
	})
	if err == nil {
		fields := logrus.Fields{"node": request.Node, "fingerprint": request.State.Fingerprint(), "from": r.RemoteAddr}
		s.Log.WithFields(fields).Info("sealed the key of a disk to the approved state of its TPM")
	}
	return granted, err
}
