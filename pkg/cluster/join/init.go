package join

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/cluster/wireguard"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/node/firewall"
)

// foundingFile exists until a new cluster is written to the store. It holds the ticket of a
// founding token, or null.
const foundingFile = local.Dir + "/founding.json"

// Founding reports whether the store may still hold keys that anybody wrote before the cluster
// began, or those from before a restore.
func (h Host) Founding() bool { return h.exists(foundingFile) || h.exists(takeoverFile) }

// earliestYear is before this code was written: a clock that says less was never set.
const earliestYear = 2025

func checkClock() error {
	if now := time.Now().UTC(); now.Year() < earliestYear {
		return fmt.Errorf("the clock says %s: set it first", now.Format(time.RFC3339))
	}
	return nil
}

// Init makes the node's own store that of a new cluster. On a member it only finishes an
// earlier attempt. Zero settings mean the defaults.
func (h Host) Init(ctx context.Context, o Options, settings registry.Settings) error {
	return h.locked(ctx, func() error {
		s, err := h.Root.State()
		if err == nil {
			if cmp.Or(settings.MaxReplicas, s.MaxReplicas) != s.MaxReplicas || cmp.Or(settings.CertLifetime, s.CertLifetime) != s.CertLifetime {
				return fmt.Errorf("this node is already in a cluster with up to %d replicas and certificates that last %v", s.MaxReplicas, s.CertLifetime)
			}
			return h.repeat(ctx, s, o)
		}
		if !errors.Is(err, local.ErrAlone) {
			return err
		}
		settings.MaxReplicas = cmp.Or(settings.MaxReplicas, registry.DefaultReplicas)
		settings.CertLifetime = cmp.Or(settings.CertLifetime, registry.DefaultCertLifetime)
		return h.found(ctx, o, settings, nil, nil)
	})
}

func (h Host) found(ctx context.Context, o Options, settings registry.Settings, toward []netip.Addr, ticket *authority.Ticket) error {
	if err := cmp.Or(checkClock(), settings.Check()); err != nil {
		return err
	}
	own, err := chooseAddress(o.Subnet, toward)
	if err != nil {
		return err
	}
	err = h.inspectStore(ctx, func(ctx context.Context, store *clientv3.Client) error {
		n, err := keyspace.Prefix(layout.Root).Count(ctx, store)
		if n > 0 {
			return fmt.Errorf("this node's store has %d key(s) under %s, where the cluster keeps its own: move or delete them first; "+
				"to restore a cluster, use 'sudo nodectl init --from-backup'", n, layout.Root)
		}
		return err
	})
	if err != nil {
		return err
	}
	key, err := h.key()
	if err != nil {
		return err
	}
	ca, err := pki.NewCA(nil)
	if err != nil {
		return err
	}
	g := authority.Grant{Settings: settings, Trust: registry.Trust{Serial: 1, CAs: pki.Encode(ca.Cert)}, Node: registry.Node{
		Name: cmp.Or(o.Name, h.defaultName()), Address: own.address, Labels: o.Labels, Granted: o.Labels, Admitted: true, Replica: true,
		Joined: time.Now().UTC().Truncate(time.Second), MachineID: h.machineID(),
	}}
	// The tunnel closes only the addresses in the record, and a second node may join at once.
	g.Node.SecondAddress = SecondAddress(local.State{Interface: own.link, Node: g.Node})
	g.Settings.Replicas = map[string]netip.Addr{g.Node.Name: own.address}
	g.Node.ID, err = pki.KeyID(&key.PublicKey)
	if err != nil {
		return err
	}
	g.CA, err = ca.Encode()
	if err != nil {
		return err
	}
	g.Trust, err = trust.Seal(g.Trust, ca)
	if err != nil {
		return err
	}
	pending, err := json.Marshal(ticket)
	if err != nil {
		return err
	}
	if err := h.remove(takeoverFile); err != nil { // of a restore that did not commit
		return err
	}
	if err := h.write(foundingFile, string(pending), 0o600); err != nil {
		return err
	}
	s := local.State{Subnet: o.Subnet, Interface: own.link}
	if ticket != nil {
		s.Token = ticket.ID
	}
	s, err = h.accept(s, g)
	if err != nil {
		return err
	}
	return h.finish(ctx, s)
}

func (h Host) finishFounding(ctx context.Context, s local.State) error {
	var ticket *authority.Ticket
	if err := json.Unmarshal([]byte(h.read(foundingFile)), &ticket); err != nil {
		return err
	}
	ca, err := pki.ParseCA(h.read(local.SignerFile))
	if err != nil {
		return err
	}
	store, err := h.Root.Access(local.OperatorFile).Dial()
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // every write was acknowledged before
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := authority.New(store).Found(ctx, ca, authority.Grant{Node: s.Node, Settings: s.Settings, Trust: s.Trust}, ticket); err != nil {
		return fmt.Errorf("cannot write the cluster into the store: %w; see 'journalctl -u kvd'", err)
	}
	h.Log.Debug("wrote the cluster into the store")
	return h.remove(foundingFile)
}

// Leave makes a node a lone one again, with an empty store. Unless forced, the cluster must have
// removed it. The state goes last, so that an interrupted call can be repeated.
func (h Host) Leave(ctx context.Context, force bool) error {
	return h.locked(ctx, func() error {
		s, err := h.Root.State()
		if errors.Is(err, local.ErrAlone) {
			return errors.New("this node is not in a cluster")
		}
		removed := err == nil && s.Expelled != ""
		if !force && !removed {
			return errors.Join(err, fmt.Errorf("this node is still a member: run 'sudo nodectl remove %s' first, or use --force if the cluster is gone", s.Node.Name))
		}
		s.Expelled = cmp.Or(s.Expelled, "this node has begun to leave the cluster")
		if err := h.save(s); err != nil {
			return err
		}
		if err := h.systemctl(ctx, "stop", "noded.service"); err != nil {
			return err
		}
		if err := h.Root.RemoveSecrets(); err != nil {
			return err
		}
		if err := wireguard.NewHost(h.Root).Remove(); err != nil {
			return err
		}
		if err := (firewall.Host{Root: string(h.Root)}).Forget(); err != nil {
			h.Log.WithError(err).Warn("cannot remove the cluster from the firewall")
		}
		if err := h.setStoreAside(ctx, "before-leave"); err != nil {
			return err
		}
		if err := h.releaseResolver(); err != nil {
			return err
		}
		if h.exists(local.ConfigFile) { // noded would join again
			if err := os.Rename(h.Root.Path(local.ConfigFile), h.Root.Path(local.ConfigFile+".left")); err != nil {
				return err
			}
		}
		err = h.remove(updateDropIn, foundingFile, takeoverFile, local.NextKeyFile, local.StoreEnvFile, local.SignerFile, local.OperatorFile, local.EngineFile, local.ReplicaFile,
			local.OutboxFile, local.LoggedEventsFile,
			hostnet.NodesFile, local.KubernetesFile, local.KubernetesCAFile, local.ApplicationFile, local.NodeFile, local.KeyFile, local.CAFile, local.PolicyFile, local.NoStoreFile, local.StateFile)
		if err != nil {
			return err
		}
		return h.systemctl(ctx, "start", "kvd.service")
	})
}
