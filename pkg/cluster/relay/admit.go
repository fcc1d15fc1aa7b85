package relay

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Role returns the role for which to verify a certificate. Only those of users may use a relay.
func Role(user *x509.Certificate) layout.Role {
	isHeld := func(role layout.Role) bool { return pki.HasRole(user, role) }
	return cmp.Or(lists.First([]layout.Role{layout.Operator, layout.Deployer, layout.Application}, isHeld), layout.Reader)
}

// admit allows only the ports at which the cluster itself serves a role.
func (s Server) admit(ctx context.Context, role layout.Role, destination string) error {
	denied := fmt.Errorf("permission denied: %.80q is not a port of the cluster for the role %s", destination, role)
	to, err := netip.ParseAddrPort(destination)
	// On loopback, the store lets a client write WITHOUT a certificate.
	if err != nil || !to.Addr().IsGlobalUnicast() {
		return denied
	}
	// On a watcher, the ports of a replica may belong to other programs.
	isReplica := slices.Contains(s.Status().Endpoints, local.URL(to.Addr(), layout.ClientPort))
	deploys := role == layout.Operator || role == layout.Deployer
	served := map[uint16]bool{
		layout.ClientPort:  isReplica,
		layout.JoinPort:    isReplica && deploys,
		layout.EnginePort:  role == layout.Operator,
		layout.InspectPort: true,
	}
	if !served[to.Port()] {
		return denied
	}
	if isReplica {
		return nil
	}
	isMember, err := s.IsMember(ctx, to.Addr())
	if err != nil {
		return fmt.Errorf("cannot list the nodes: %w", err)
	}
	if !isMember {
		return denied
	}
	return nil
}
