package reach

import (
	"encoding/json"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/caller"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A request is a POST to path on layout.JoinPort, with the node's certificate and a parameter
// port for each port to try. The response is a JSON list of those that were open.
const path = "/v1/reach"

// A Server connects back to nodes, on a replica. It connects only to the address that a request
// came from, and only to the cluster's ports, so nobody can make it scan.
type Server struct {
	Trust func() registry.Trust
}

func (s Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := caller.Verify(r.TLS.PeerCertificates, layout.Node, s.Trust(), time.Now()); err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	asked := r.URL.Query()["port"]
	wanted := slices.DeleteFunc(ports(Paths(true), true), func(port uint16) bool { return !slices.Contains(asked, strconv.Itoa(int(port))) })
	_ = json.NewEncoder(w).Encode(connectAll(r.Context(), from.Addr().Unmap(), wanted)) // the node asks again
}
