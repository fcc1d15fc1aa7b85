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

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/enroll"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/token"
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
	return accepts(ctx, netip.AddrPortFrom(peer, layout.JoinPort))
}

func (h Host) enter(ctx context.Context, t token.Token, o Options, peers []netip.Addr) error {
	err := h.inspectStore(ctx, func(ctx context.Context, store *clientv3.Client) error {
		n, err := countOwn(ctx, store)
		if n > 0 && !o.SetAside {
			return fmt.Errorf("this node's store has %d key(s), and the cluster's store will replace it: to take them along, run "+
				"'kvctl export' now and 'kvctl import' afterwards; then join with --set-aside, which keeps the old store on disk", n)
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
	request := authority.Request{
		Name: cmp.Or(o.Name, h.defaultName()), Rename: o.Name == "", Address: own.address, Labels: o.Labels, MachineID: h.machineID(), BootID: h.BootID(),
		// The tunnel closes only the addresses in the node's record.
		SecondAddress: SecondAddress(local.State{Interface: own.link, Node: registry.Node{Address: own.address}}),
	}
	grant, err := h.apply(ctx, candidate{enroll.Client{Key: key, Token: &t, Now: time.Now}, request, peers}, o)
	if refused, isRefusal := errors.AsType[*authority.Refusal](err); isRefusal && refused.Kind == authority.Expelled {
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
	if err := h.remove(foundingFile, takeoverFile); err != nil { // of an init that did not commit
		return err
	}
	s, err := h.accept(local.State{Subnet: o.Subnet, Interface: own.link, Token: t.ID(), IsTunnelStrict: true}, grant)
	if err != nil {
		return err
	}
	return h.finish(ctx, s)
}

// rejoin handles a token on a member. One that is cut off may know only former addresses or CAs,
// and learns the current ones from the token's peers.
func (h Host) rejoin(ctx context.Context, s local.State, t token.Token, o Options) error {
	joinedWithIt := s.Token == t.ID()
	ours := joinedWithIt || slices.ContainsFunc(pki.Certificates(s.Trust.CAs), t.Names)
	settled := ours && h.Root.Report().Phase == local.Connected
	if settled || s.Expelled != "" || h.Founding() {
		return h.repeat(ctx, s, o)
	}
	if err := checkRepeat(s, o); err != nil {
		return err
	}
	moving := s
	moving.Subnet = cmp.Or(o.Subnet, s.Subnet)
	grant, err := h.askWithToken(ctx, moving, t)
	if err == nil {
		s, err = h.accept(moving, grant)
	}
	refused := errors.As(err, new(*authority.Refusal))
	switch {
	case err == nil:
	case !ours:
		return fmt.Errorf("this node is in a cluster, and the token is not that cluster's (%w); see 'nodectl leave --help'", err)
	case refused && !joinedWithIt:
		return err
	}
	return h.repeat(ctx, s, o)
}

// askWithToken always offers a next key: a node does not know that it is locked out.
func (h Host) askWithToken(ctx context.Context, s local.State, t token.Token) (authority.Grant, error) {
	client, err := h.client(s, true)
	if err != nil {
		return authority.Grant{}, err
	}
	client.Token = &t
	return h.ask(ctx, client, s, t.Peers)
}

// client needs the lock, since it may make the next key.
func (h Host) client(s local.State, rekey bool) (enroll.Client, error) {
	key, err := pki.ParseKey(h.read(local.KeyFile))
	if err != nil {
		return enroll.Client{}, fmt.Errorf("cannot read %s: %w", local.KeyFile, err)
	}
	client := enroll.Client{Key: key, CAs: pki.Certificates(s.Trust.CAs), Now: time.Now}
	if h.idOf(local.NextKeyFile) == h.idOf(local.KeyFile) { // settleKey was interrupted
		if err := h.remove(local.NextKeyFile); err != nil {
			return client, err
		}
	}
	if rekey || h.exists(local.NextKeyFile) {
		client.Next, err = h.keyIn(local.NextKeyFile)
	}
	return client, err
}

// ask requests a grant for a member, at its current address. A refusal or an outdated grant may
// come from a restored store, so the node tells that what it knows before it believes them.
func (h Host) ask(ctx context.Context, client enroll.Client, s local.State, peers []string) (authority.Grant, error) {
	hosts := lists.Map(peers, joinPort)
	certificate := local.NodeFile
	if s.Node.Replica {
		certificate = local.ReplicaFile
	}
	request := authority.Request{
		Name: s.Node.Name, Address: CurrentAddress(s), Labels: s.Node.Labels, MachineID: s.Node.MachineID, BootID: h.BootID(), Member: true, Moves: s.Node.Moves,
		Replica: s.Node.Replica || h.exists(local.StoreEnvFile), Certificate: pki.Encode(pki.Certificates(h.read(certificate))...),
		SecondAddress: SecondAddress(s),
	}
	grant, err := client.Ask(ctx, hosts, request)
	refused := errors.As(err, new(*authority.Refusal))
	outdated := err == nil && trust.Lacks(grant.Trust, s.Trust, time.Now())
	if !refused && !outdated {
		return grant, err
	}
	forgotten := s.Trust.Seal != nil && client.Remind(ctx, hosts, s.Trust)
	if forgotten {
		h.Log.Warn("told the cluster about revocations or CA rotations that its restored store had forgotten")
	}
	// Even otherwise: another node may have told it meanwhile.
	return client.Ask(ctx, hosts, request)
}

func checkRepeat(s local.State, o Options) error {
	switch {
	case s.Expelled != "":
		return fmt.Errorf("%s; run 'sudo nodectl leave' first", s.Expelled)
	case o.Name != "" && o.Name != s.Node.Name:
		return fmt.Errorf("this node is already in the cluster as %s", s.Node.Name)
	case !s.Node.Labels.Contains(o.Labels):
		return errors.New("this node is already in the cluster with other labels; 'nodectl label' changes them")
	case !o.Subnet.IsValid():
		return nil
	}
	_, err := chooseAddress(o.Subnet, nil)
	return err
}

// repeat handles init or join on a member.
func (h Host) repeat(ctx context.Context, s local.State, o Options) error {
	if err := checkRepeat(s, o); err != nil {
		return err
	}
	if o.Subnet.IsValid() && o.Subnet != s.Subnet {
		s.Subnet = o.Subnet
		if err := h.save(s); err != nil {
			return err
		}
	}
	return h.finish(ctx, s)
}

func (h Host) finish(ctx context.Context, s local.State) error {
	if h.exists(takeoverFile) && s.Expelled == "" {
		return h.finishTakeover(ctx, s)
	}
	if err := h.converge(ctx, s); err != nil {
		return err
	}
	if h.exists(foundingFile) {
		return h.finishFounding(ctx, s)
	}
	return nil
}

// Update changes the state with edit, which may be nil, and makes the node match the result.
func (h Host) Update(ctx context.Context, edit func(*local.State)) (s local.State, err error) {
	err = h.locked(ctx, func() error {
		s, err = h.Root.State()
		if err != nil {
			return err
		}
		if edit != nil {
			before := s.Trust.Rekey
			edit(&s)
			if s.Trust.Rekey > before { // a key from before may be on the leaked disk
				if err := h.remove(local.NextKeyFile); err != nil {
					return err
				}
			}
			if err := h.save(s); err != nil {
				return err
			}
		}
		return h.finish(ctx, s)
	})
	return s, err
}

// An identity is that by which the cluster tells a node from the copies of its disk.
type identity struct {
	key, nextKey string
	moves        int
}

func (h Host) identity(s local.State) identity {
	return identity{h.idOf(local.KeyFile), h.idOf(local.NextKeyFile), s.Node.Moves}
}

var errOvertaken = errors.New("this node's key or address changed during the request")

// Renew asks peers for a new grant, at the node's current address. Update applies it.
func (h Host) Renew(ctx context.Context, s local.State, peers []string) error {
	var client enroll.Client
	var asked identity
	err := h.locked(ctx, func() (err error) {
		client, err = h.client(s, s.Node.KeySerial < s.Trust.Rekey)
		asked = h.identity(s)
		return err
	})
	if err != nil {
		return err
	}
	grant, failure := h.ask(ctx, client, s, peers)
	return h.locked(ctx, func() error {
		now, err := h.Root.State()
		if err != nil {
			return err
		}
		// `nodectl join` has been faster. To the cluster, the request came from an earlier copy of this node.
		if h.identity(now) != asked {
			return errOvertaken
		}
		if failure != nil {
			return failure
		}
		_, err = h.accept(now, grant)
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
		if report.Phase == local.Expelled || !clock.Sleep(ctx, 50*time.Millisecond) {
			if ready {
				return errors.New("the cluster has not accepted this node's new address yet; see 'nodectl nodes'")
			}
			if report.Phase == local.Connected {
				return fmt.Errorf("this node has joined, but %s; check that the other replicas reach its port %d, and see 'journalctl -u kvd'", report.Reason, layout.PeerPort)
			}
			return fmt.Errorf("this node is a member, but is %s: %s; see 'journalctl -u noded -u kvd'", report.Phase, report.Reason)
		}
	}
}
