package inspect

import (
	"encoding/json"
	"net/http"

	"github.com/corebox-os/corebox/pkg/cluster/relay"
)

// maxRelays is apart from maxRequests, because a relay carries requests to this node too.
const maxRelays = 64

// withRelay serves package relay's protocol, and leaves all other requests to next.
func (s Server) withRelay(next http.Handler) http.Handler {
	relays := s.forOperators(make(chan struct{}, maxRelays), nil, http.HandlerFunc(s.relay))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == relay.Path {
			relays.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (s Server) relay(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") != relay.Protocol {
		http.Error(w, "this needs the protocol "+relay.Protocol, http.StatusUpgradeRequired)
		return
	}
	status, _ := json.Marshal(s.Relay.Status()) // no field can fail
	w.Header().Set(relay.StatusHeader, string(status))
	conn, err := upgrade(w, relay.Protocol)
	if err != nil {
		return // the client has left
	}
	s.Relay.Serve(r.Context(), conn, r.TLS.PeerCertificates[0])
}
