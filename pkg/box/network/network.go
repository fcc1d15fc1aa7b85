// Package network joins containers with each other and with the world: networks are bridges
// of this machine, or its own devices; a firewall leads published ports to containers; and
// containers find each other by name. The engine tells it who starts and who ends.
//
// What networks there are lasts; who is on them the engine knows, and tells again when it
// starts.
package network

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	api "github.com/moby/moby/api/types/network"
	"github.com/sirupsen/logrus"
	"github.com/vishvananda/netlink"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/base/ruleset"
	"github.com/corebox-os/corebox/pkg/model/egress"
)

var bucket = []byte("networks") // ID -> api.Network as JSON

// Options of bridges, as Docker calls them.
const (
	optionName = "com.docker.network.bridge.name"
	optionICC  = "com.docker.network.bridge.enable_icc"
	optionHost = "com.docker.network.bridge.host_binding_ipv4"
	optionMTU  = "com.docker.network.driver.mtu"
)

// Networks are all networks of a machine. Their methods may be called from several
// goroutines.
type Networks struct {
	db     *bbolt.DB
	config Config
	walled bool // there are firewall rules
	log    *logrus.Entry

	warnings []string // fixed after Restored

	mu       sync.Mutex
	all      map[string]*api.Network // by ID
	members  map[string]*member      // by container
	restored bool                    // all are known: until then the rules of the last engine stay
	backend  backend                 // nil until a container needs it
	blocked  families                // for which boxd has enabled forwarding
	policy   families                // for which it has set the forwarding policy
	written  ruleset.Seal            // the rules that it wrote last
	sealFile string                  // see KeepRules
	admitted admission               // by those rules
	limits   limits
	peers    peers

	hostClients map[string]bool // by container; see ServeOnHost

	leases     []lease // the least recently used first
	lasting    lastingPorts
	unreadable []unreadable
	opened     map[opening]bool // by those rules
	hostBridge bool             // Bridge.Name has replaced the stored default network; see overrideBridge

	announcer  announcer
	advertiser *advertiser
}

// OpenWith reads the networks and makes those that every machine has: bridge, host and none. It
// makes the bridges again that ended with the machine. The caller goes on with
// Restore for each container that runs, and then Restored.
func OpenWith(db *bbolt.DB, config Config, log *logrus.Entry) (*Networks, error) {
	n := &Networks{db: db, config: config, walled: !config.NoFirewall, log: log, all: map[string]*api.Network{}, members: map[string]*member{}, hostClients: map[string]bool{}}
	n.limits.guests, n.peers = map[string]guest{}, newPeers()
	var err error
	if n.limits.metadata, err = egress.MetadataAddresses(os.Getenv(egress.MetadataVariable)); err != nil {
		return nil, err
	}
	n.advertiser = newAdvertiser(log)
	if n.walled {
		if n.blocked, err = markedBefore(noRouting); err != nil {
			return nil, err
		}
		if n.policy, err = markedBefore(policySet); err != nil {
			return nil, err
		}
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists(bucket)
		if err != nil {
			return err
		}
		n.loadLeases(tx)
		if n.lasting, err = readLastingPorts(tx); err != nil {
			return err
		}
		return b.ForEach(func(id, data []byte) error {
			n.load(string(id), data)
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"bridge", "host", "none"} {
		if _, err := n.Find(name); err == nil {
			continue
		}
		ask := api.CreateRequest{Name: name, Driver: strings.Replace(name, "none", "null", 1)}
		if name == "bridge" {
			ask = n.firstBridge()
		}
		if _, err := n.create(ask); err != nil {
			return nil, err
		}
	}
	if err := n.overrideBridge(); err != nil {
		return nil, err
	}
	for _, one := range n.all {
		if err := n.raise(one); err != nil {
			log.WithError(err).WithField("network", one.Name).Error("cannot set up the network")
		}
	}
	return n, nil
}

// Find returns a network by name, ID, or the beginning of an ID.
func (n *Networks) Find(what string) (*api.Network, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.find(what)
}

func (n *Networks) find(what string) (*api.Network, error) {
	if what == "default" || what == "" {
		what = "bridge"
	}
	if one := n.all[what]; one != nil {
		return one, nil
	}
	var found []*api.Network
	for id, one := range n.all {
		if one.Name == what {
			return one, nil
		}
		if strings.HasPrefix(id, what) {
			found = append(found, one)
		}
	}
	if len(found) == 1 {
		return found[0], nil
	}
	if len(found) > 1 {
		return nil, errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("network %s is ambiguous (%d matches found based on ID prefix)", what, len(found)))
	}
	return nil, errdefs.ErrNotFound.WithMessage(fmt.Sprintf("network %s not found", what))
}

// List returns all networks, sorted by name.
func (n *Networks) List() []*api.Network {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.SortedFunc(maps.Values(n.all), func(a, b *api.Network) int { return strings.Compare(a.Name, b.Name) })
}

func wrong(format string, args ...any) error {
	return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf(format, args...))
}

// Create makes a network.
func (n *Networks) Create(ask api.CreateRequest) (*api.Network, error) {
	switch {
	case ask.Name == "":
		return nil, wrong("invalid network name: name is empty")
	case slices.Contains([]string{"bridge", "host", "none", "default"}, ask.Name):
		return nil, errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf("operation is not permitted on predefined %s network ", ask.Name))
	case ask.Driver == "host" || ask.Driver == "null":
		return nil, errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf("only one instance of %q network is allowed", ask.Driver))
	case ask.Driver == "overlay" || ask.Ingress || ask.Scope != "" && ask.Scope != "local":
		return nil, errdefs.ErrPermissionDenied.WithMessage("This node is not a swarm manager: corebox has no overlay networks")
	}
	if err := n.configFrom(&ask); err != nil {
		return nil, err
	}
	if ask.ConfigOnly {
		return n.create(ask)
	}
	ask.Driver = cmp.Or(ask.Driver, "bridge")
	options := map[string]string{}
	maps.Copy(options, n.config.Options[ask.Driver])
	maps.Copy(options, ask.Options)
	ask.Options = options
	chooseFamilies(&ask)
	noIPv4, noIPv6 := ask.EnableIPv4 != nil && !*ask.EnableIPv4, ask.EnableIPv6 == nil || !*ask.EnableIPv6
	if noIPv4 && noIPv6 {
		return nil, wrong("IPv4 or IPv6 must be enabled")
	}
	if err := checkRequest(&ask); err != nil {
		return nil, err
	}
	one, err := n.create(ask)
	if err != nil {
		return nil, err
	}
	if err := n.raise(one); err != nil {
		_, left := n.Remove(one.ID)
		return nil, errors.Join(err, left)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return one, n.protect()
}

func (n *Networks) create(ask api.CreateRequest) (*api.Network, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, one := range n.all {
		if one.Name == ask.Name {
			return nil, errdefs.ErrConflict.WithMessage(fmt.Sprintf("network with name %s already exists", ask.Name))
		}
		if one.Driver == "bridge" && Device(one) == ask.Options[optionName] {
			return nil, errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf("the bridge %s belongs to the network %s", Device(one), one.Name))
		}
	}
	if err := n.checkUnreadable(ask); err != nil {
		return nil, err
	}
	id := make([]byte, 32)
	rand.Read(id) // never fails
	one := &api.Network{
		ID: hex.EncodeToString(id), Name: ask.Name, Created: time.Now(), Scope: "local", Driver: ask.Driver, EnableIPv4: ask.EnableIPv4 == nil || *ask.EnableIPv4,
		EnableIPv6: ask.EnableIPv6 != nil && *ask.EnableIPv6, Internal: ask.Internal, Attachable: ask.Attachable,
		Options: map[string]string{}, Labels: map[string]string{}, IPAM: api.IPAM{Driver: "default", Config: []api.IPAMConfig{}},
	}
	one.Driver = cmp.Or(one.Driver, "bridge")
	maps.Copy(one.Options, ask.Options)
	if _, err := netlink.LinkByName(ask.Options[optionName]); err == nil && ask.Name != "bridge" && !ask.ConfigOnly {
		one.Options[optionKeep] = "true"
	}
	maps.Copy(one.Labels, ask.Labels)
	if ask.ConfigOnly {
		configOnly(one, ask)
	}
	if ask.ConfigFrom != nil {
		one.ConfigFrom = *ask.ConfigFrom
	}
	switch one.Driver {
	case "host", "null":
	case "bridge", "macvlan", "ipvlan":
		if err := n.claimParent(one); err != nil {
			return nil, err
		}
		if err := n.addresses(one, ask.IPAM); err != nil {
			return nil, err
		}
	default:
		return nil, errdefs.ErrNotFound.WithMessage(fmt.Sprintf("plugin %q not found: the drivers are bridge, ipvlan and macvlan", one.Driver))
	}
	data, err := json.Marshal(one)
	if err != nil {
		return nil, err
	}
	err = n.db.Update(func(tx *bbolt.Tx) error { return tx.Bucket(bucket).Put([]byte(one.ID), data) })
	if err != nil {
		return nil, fmt.Errorf("cannot store the network: %w", err)
	}
	n.all[one.ID] = one
	return one, nil
}

// Device returns the name of the machine's device that a network is.
func Device(one *api.Network) string {
	switch {
	case hasParent(one.Driver):
		return cmp.Or(one.Options[optionParent], "dm-"+one.ID[:12])
	case one.Options[optionName] != "":
		return one.Options[optionName]
	}
	return "br-" + one.ID[:12]
}

func mtu(one *api.Network) int {
	n, _ := strconv.Atoi(one.Options[optionMTU]) // 0 is the kernel's default
	return n
}

// bridgeAddresses returns the host's addresses on a network.
func bridgeAddresses(one *api.Network) (all []netip.Prefix) {
	for _, config := range one.IPAM.Config {
		if hasBridgeAddress(one, config.Subnet.Addr().Is6()) {
			all = append(all, netip.PrefixFrom(config.Gateway, config.Subnet.Bits()))
		}
	}
	return all
}

// raise makes a network's device.
func (n *Networks) raise(one *api.Network) error {
	if one.Driver != "bridge" {
		return makeParent(one)
	}
	ownIPv6 := hasBridgeAddress(one, true) || one.Options[optionKeep] != ""
	if err := makeBridge(Device(one), bridgeAddresses(one), mtu(one), ownIPv6); err != nil {
		return err
	}
	if one.Options[optionKeep] == "" { // the host's own bridge may need them
		if err := ignoreAdvertisements(Device(one)); err != nil {
			n.log.WithError(err).WithField("network", one.Name).Warn("cannot disable IPv6 router advertisements on the bridge")
		}
	}
	if !n.walled {
		return nil
	}
	return enable("ipv4/conf/" + Device(one) + "/route_localnet") // or published ports would not answer on 127.0.0.1
}

// Remove removes a network that nobody uses.
func (n *Networks) Remove(what string) (*api.Network, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	one, err := n.find(what)
	if errdefs.IsNotFound(err) {
		return n.removeUnreadable(what, err)
	}
	if err != nil {
		return nil, err
	}
	if slices.Contains([]string{"bridge", "host", "none"}, one.Name) {
		return nil, errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf("%s is a pre-defined network and cannot be removed", one.Name))
	}
	for _, other := range n.all {
		if one.ConfigOnly && other.ConfigFrom.Network == one.Name {
			return nil, errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf("configuration network %q is in use", one.Name))
		}
	}
	for _, m := range n.members {
		if m.plugs[one.ID] != nil {
			return nil, errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf("error while removing network: network %s has active endpoints (name:%q id:%q)", one.Name, m.name, m.id[:12]))
		}
	}
	if err := n.forget(one.ID); err != nil {
		return nil, err
	}
	delete(n.all, one.ID)
	if err := n.releaseParent(one); err != nil {
		return nil, err
	}
	if one.Driver == "bridge" && one.Options[optionKeep] == "" {
		if link, err := netlink.LinkByName(Device(one)); err == nil && link.Type() == "bridge" {
			if err := netlink.LinkDel(link); err != nil {
				return nil, fmt.Errorf("cannot remove the bridge of %s: %w", one.Name, err)
			}
		}
	}
	return one, n.protect()
}

// wall returns the rules for all that is there now. The caller holds mu, or is alone.
func (n *Networks) wall() *wall {
	w := &wall{mark: n.config.AcceptMark}
	for _, u := range n.unreadable {
		if u.bridge != "" {
			w.bridges = append(w.bridges, bridge{name: u.bridge, internal: true, isolated: true})
		}
	}
	for _, one := range n.all {
		if one.Driver != "bridge" {
			continue
		}
		b := bridge{name: Device(one), internal: one.Internal, isolated: off(one, optionICC), unmasked: off(one, optionMasquerade)}
		b.foreign = one.Options[optionKeep] != ""
		b.mode4, b.mode6 = modeOf(one, false), modeOf(one, true)
		for _, name := range []string{optionSource4, optionSource6} {
			if source, err := netip.ParseAddr(one.Options[name]); err == nil {
				b.sources = append(b.sources, source)
			}
		}
		b.subnets = subnetsOf(one)
		w.bridges = append(w.bridges, b)
	}
	for _, m := range n.members {
		w.openings = append(w.openings, n.openings(m)...)
		for _, s := range m.sites() {
			w.sites = append(w.sites, s.Port)
		}
		for _, p := range n.leading(m) {
			if !p.to.IsValid() {
				continue
			}
			w.ports = append(w.ports, p.forward)
			if m.outside != nil {
				w.hairpins = append(w.hairpins, m.outside.hairpins(p.forward)...)
			}
		}
	}
	return w
}
