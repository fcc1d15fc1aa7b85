package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/enroll"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/token"
)

// An UnreachableError says that no peer has decided yet.
type UnreachableError struct{ error }

func joinPort(host string) string { return net.JoinHostPort(host, strconv.Itoa(layout.JoinPort)) }

// Join makes one attempt to join the cluster of a token or, as the first peer of a founding
// token, to initialize it. On a member of that cluster it only finishes an earlier attempt.
func (h Host) Join(ctx context.Context, t token.Token, o Options) error {
	return h.locked(ctx, func() error {
		s, err := h.Root.State()
		if err == nil {
			return h.rejoin(ctx, s, t, o)
		}
		if !errors.Is(err, local.ErrAlone) {
			return err
		}
		var others []netip.Addr
		var founder netip.Addr
		for i, peer := range t.Peers {
			found := resolve(ctx, peer)
			if own := slices.IndexFunc(found, isOwn); own < 0 {
				others = append(others, found...)
			} else if i == 0 && t.Founds() {
				founder = found[own]
			}
		}
		if founder.IsValid() && !slices.ContainsFunc(others, func(peer netip.Addr) bool { return listens(ctx, peer) }) {
			if time.Now().After(t.Expires) {
				return fmt.Errorf("the token expired at %s", t.Expires.Format(time.RFC3339))
			}
			settings := registry.Settings{MaxReplicas: registry.DefaultReplicas, CertLifetime: registry.DefaultCertLifetime}
			return h.found(ctx, o, settings, []netip.Addr{founder}, authority.TicketOf(t))
		}
		if len(others) == 0 {
			return fmt.Errorf("none of the token's peers %v resolves to another node", t.Peers)
		}
		return h.enter(ctx, t, o, others)
	})
}

func listens(ctx context.Context, peer netip.Addr) bool {
	conn, err := (&net.Dialer{Timeout: enroll.DialTimeout}).DialContext(ctx, "tcp", joinPort(peer.String()))
	return err == nil && conn.Close() == nil
}

func (h Host) enter(ctx context.Context, t token.Token, o Options, peers []netip.Addr) error {
	err := h.inspectStore(ctx, func(ctx context.Context, store *clientv3.Client) error {
		all, err := count(ctx, store, "")
		if err != nil {
			return err
		}
		lock, err := count(ctx, store, layout.Updates)
		if err == nil && all > lock && !o.SetAside {
			return fmt.Errorf("this node's store has %d key(s), and the cluster's store will replace it: to take them along, run "+
				"'kvctl export' now and 'kvctl import' afterwards; then join with --set-aside, which keeps the old store on disk", all-lock)
		}
		return err
	})
	if err != nil {
		return err
	}
	own, err := chooseAddress(o.Subnet, peers)
	if err != nil {
		return err
	}
	key, err := h.key()
	if err != nil {
		return err
	}
	var hosts []string
	for _, peer := range peers {
		hosts = append(hosts, joinPort(peer.String()))
	}
	grant, err := enroll.Client{Key: key, Token: &t, Now: time.Now}.Ask(ctx, hosts, authority.Request{
		Name: cmp.Or(o.Name, h.defaultName()), Rename: o.Name == "", Address: own.address, Labels: o.Labels, MachineID: h.machineID(), BootID: h.BootID(),
	})
	if refused := new(authority.Refusal); errors.As(err, &refused) && refused.Kind == authority.Expelled {
		// An interrupted attempt was removed from the cluster; the next one has a new identity.
		return errors.Join(errors.New(refused.Reason), h.remove(local.KeyFile))
	}
	if err != nil && !errors.As(err, new(*authority.Refusal)) {
		return UnreachableError{err}
	}
	if err != nil {
		return err
	}
	h.Log.Debug("was admitted")
	if err := h.remove(foundingFile); err != nil { // of an init that did not commit
		return err
	}
	s, err := h.accept(local.State{Subnet: o.Subnet, Interface: own.link, Token: t.ID()}, grant)
	if err != nil {
		return err
	}
	return h.finish(ctx, s)
}

// rejoin handles a token on a member. One that is cut off may know only former addresses or CAs,
// and learns the current ones from the token's peers.
func (h Host) rejoin(ctx context.Context, s local.State, t token.Token, o Options) error {
	ours := slices.ContainsFunc(pki.Certificates(s.Trust.CAs), t.Names) || s.Token == t.ID()
	if s.Expelled == "" && (!ours || h.Root.Report().Phase != local.Connected) && !h.exists(foundingFile) {
		grant, err := h.ask(ctx, s, &t, t.Peers)
		if err == nil {
			s, err = h.accept(s, grant)
		}
		if err != nil && !ours {
			return fmt.Errorf("this node is in a cluster, and the token is not that cluster's (%w); see 'nodectl leave --help'", err)
		}
	}
	return h.repeat(ctx, s, o)
}

// ask requests a grant for a member, at its current address. The token may be nil.
func (h Host) ask(ctx context.Context, s local.State, t *token.Token, peers []string) (authority.Grant, error) {
	key, err := pki.ParseKey(h.read(local.KeyFile))
	if err != nil {
		return authority.Grant{}, fmt.Errorf("cannot read %s: %w", local.KeyFile, err)
	}
	var hosts []string
	for _, peer := range peers {
		hosts = append(hosts, joinPort(peer))
	}
	return enroll.Client{Key: key, Token: t, CAs: pki.Certificates(s.Trust.CAs), Now: time.Now}.Ask(ctx, hosts, authority.Request{
		Name: s.Node.Name, Address: CurrentAddress(s), MachineID: s.Node.MachineID, BootID: h.BootID(), Member: true, Moves: s.Node.Moves,
	})
}

// repeat handles init or join on a member.
func (h Host) repeat(ctx context.Context, s local.State, o Options) error {
	switch {
	case s.Expelled != "":
		return fmt.Errorf("%s; run 'sudo nodectl leave' first", s.Expelled)
	case o.Name != "" && o.Name != s.Node.Name:
		return fmt.Errorf("this node is already in the cluster as %s", s.Node.Name)
	case !s.Node.Labels.Contains(o.Labels):
		return errors.New("this node is already in the cluster with other labels; 'nodectl label' changes them")
	}
	if o.Subnet.IsValid() && o.Subnet != s.Subnet {
		if _, err := chooseAddress(o.Subnet, nil); err != nil {
			return err
		}
		s.Subnet = o.Subnet
		if err := h.save(s); err != nil {
			return err
		}
	}
	return h.finish(ctx, s)
}

func (h Host) finish(ctx context.Context, s local.State) error {
	if err := h.converge(ctx, s); err != nil || !h.exists(foundingFile) {
		return err
	}
	return h.finishFounding(ctx, s)
}

// Update changes the state with edit, which may be nil, and makes the node match the result.
func (h Host) Update(ctx context.Context, edit func(*local.State)) (s local.State, err error) {
	err = h.locked(ctx, func() error {
		if s, err = h.Root.State(); err != nil {
			return err
		}
		if edit != nil {
			edit(&s)
			if err := h.save(s); err != nil {
				return err
			}
		}
		return h.finish(ctx, s)
	})
	return s, err
}

// Renew asks peers for a new grant, at the node's current address. Update applies it.
func (h Host) Renew(ctx context.Context, s local.State, peers []string) error {
	grant, err := h.ask(ctx, s, nil, peers)
	if err != nil {
		return err
	}
	return h.locked(ctx, func() error {
		if s, err = h.Root.State(); err == nil {
			_, err = h.accept(s, grant)
		}
		return err
	})
}

// StartAgent starts noded, and waits until the node is connected to a quorum.
func (h Host) StartAgent(ctx context.Context) error {
	if err := h.systemctl(ctx, "start", "--no-block", "noded.service"); err != nil {
		return err
	}
	for {
		report := h.Root.Report()
		ready := report.Phase == local.Connected && report.Reason == "" // with a reason, its own kvd is not ready
		if ready && h.advertisesCurrent() {
			return nil
		}
		if report.Phase == local.Expelled || !sleep(ctx, 50*time.Millisecond) {
			if ready {
				return errors.New("the cluster has not accepted this node's new address yet; see 'nodectl nodes'")
			}
			return fmt.Errorf("this node is a member, but is %s: %s; see 'journalctl -u noded -u kvd'", report.Phase, report.Reason)
		}
	}
}
