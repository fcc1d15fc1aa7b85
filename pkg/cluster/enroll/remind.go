package enroll

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

const (
	// remindPath takes a registry.Trust from anybody; its seal is the proof.
	remindPath = "/v1/trust"
	maxTrust   = 1 << 20 // some 17,000 revocations
)

type reminded struct {
	Forgotten bool `json:"forgotten"`
}

func (s Server) remind(w http.ResponseWriter, r *http.Request) {
	var known registry.Trust
	if json.NewDecoder(http.MaxBytesReader(w, r.Body, maxTrust)).Decode(&known) != nil {
		http.Error(w, "expected JSON", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), decideTime)
	defer cancel()
	forgotten, err := s.Authority.Remind(ctx, known)
	if forgotten {
		s.Log.WithField("from", r.RemoteAddr).Warn("a node knew of revocations or CA rotations that the restored store had forgotten; they apply again")
	}
	switch {
	case errors.As(err, new(*authority.Refusal)):
		http.Error(w, err.Error(), http.StatusForbidden)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		_ = json.NewEncoder(w).Encode(reminded{forgotten}) // the node asks again
	}
}
