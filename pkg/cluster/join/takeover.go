package join

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/enroll"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/kv/server"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// takeoverFile holds a takeover until the store has it. On a member it is the commit point.
const takeoverFile = local.Dir + "/takeover.json"

// A takeover makes this node the only replica of its cluster.
type takeover struct {
	Grant authority.Grant `json:"grant"` // as which kvd starts
	// Recover says that the node's own replica has yet to drop the other members. Otherwise the data
	// is in restoredDir, or in place already.
	Recover bool `json:"recover,omitempty"`
	// Subnet is the one that the operator has given, if any. The state gets it together with the grant.
	Subnet netip.Prefix `json:"subnet,omitzero"`
}

// Recover makes this replica the only one, at the node's current address and with the data that
// it has. It is for a store that has lost its quorum for good, and for renumbering.
func (h Host) Recover(ctx context.Context, subnet netip.Prefix) error {
	return h.locked(ctx, func() error {
		s, err := h.Root.State()
		if err != nil {
			return err
		}
		if h.exists(takeoverFile) {
			if err := h.repeat(ctx, s, Options{}); err != nil {
				return err
			}
			s, err = h.Root.State()
			if err != nil {
				return err
			}
			asksForAnother := subnet.IsValid() && subnet != s.Subnet
			if !asksForAnother {
				return nil
			}
		}
		if err := checkRepeat(s, Options{Subnet: subnet}); err != nil {
			return err
		}
		if !s.Node.Replica || !server.Exists(h.Root.Path(dataDir)) {
			return errors.New("this node has no replica of the store: recover on one that has, or use 'sudo nodectl init --from-backup'")
		}
		if err := checkStopped(ctx, s.Replicas); err != nil {
			return err
		}
		if err := h.discardRestored(); err != nil {
			return err
		}
		if err := h.removeDirs(unpackedDir); err != nil {
			return err
		}
		known, err := h.Testimony()
		if err != nil {
			return err
		}
		if known.CA == nil {
			return fmt.Errorf("%s is not the key of the cluster's CA: recover on another replica", local.SignerFile)
		}
		if subnet.IsValid() {
			s.Subnet = subnet
		}
		grant, err := soleGrant(moved(s), s.Settings, known)
		if err != nil {
			return err
		}
		return h.takeOver(ctx, s, takeover{Grant: grant, Recover: true, Subnet: subnet})
	})
}

// moved returns a member's record at its current address.
func moved(s local.State) registry.Node {
	n := s.Node
	if address := CurrentAddress(s); address != n.Address {
		n.Address = address
		n.Moves++
	}
	return n
}

// checkStopped fails if kvd runs on another replica. Enough of them would go on as a second cluster.
func checkStopped(ctx context.Context, replicas map[string]netip.Addr) error {
	names := slices.Sorted(maps.Keys(replicas))
	var probes sync.WaitGroup
	for i, name := range names {
		probes.Go(func() {
			if isOwn(replicas[name]) || !accepts(ctx, netip.AddrPortFrom(replicas[name], layout.PeerPort)) {
				names[i] = ""
			}
		})
	}
	probes.Wait()
	running := slices.DeleteFunc(names, func(name string) bool { return name == "" })
	if len(running) > 0 {
		return fmt.Errorf("kvd still runs on %s: if this node's data is to replace theirs, run 'sudo systemctl stop kvd' there first", strings.Join(running, ", "))
	}
	return ctx.Err()
}

func accepts(ctx context.Context, address netip.AddrPort) bool {
	conn, err := (&net.Dialer{Timeout: enroll.DialTimeout}).DialContext(ctx, "tcp", address.String())
	return err == nil && conn.Close() == nil
}

// soleGrant returns a grant for heir as the only replica. Its trust is newer than any survivor's.
func soleGrant(heir registry.Node, settings registry.Settings, known authority.Testimony) (g authority.Grant, err error) {
	if _, revoked := known.Trust.Revoked[heir.ID]; revoked {
		return g, errors.New("this node was removed from the cluster, and its certificates are revoked: run 'sudo nodectl leave --force', and then restore a backup on it")
	}
	heir.Replica, heir.WatchOnly, heir.Leaving = true, false, false
	settings.Replicas = map[string]netip.Addr{heir.Name: heir.Address}
	known.Trust.Serial = max(known.Trust.Serial+1, heir.KeySerial, time.Now().UnixMilli())
	g = authority.Grant{Node: heir, Settings: settings, Current: true}
	g.Trust, err = trust.Seal(known.Trust, known.CA)
	if err != nil {
		return g, err
	}
	g.CA, err = known.CA.Encode()
	return g, err
}

// takeOver commits a takeover and carries it out. s has the node's choice of address.
func (h Host) takeOver(ctx context.Context, s local.State, t takeover) error {
	if err := h.remove(foundingFile); err != nil {
		return err
	}
	if err := h.saveTakeover(t); err != nil {
		return err
	}
	if err := h.systemctl(ctx, "stop", "noded.service"); err != nil {
		return err
	}
	return h.finishTakeover(ctx, s)
}

func (h Host) saveTakeover(t takeover) error {
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return h.write(takeoverFile, string(text), 0o600)
}

// finishTakeover can be repeated from any point. The state comes first, so that kvd never serves
// the restored keys without the cluster's policy.
func (h Host) finishTakeover(ctx context.Context, s local.State) error {
	var t takeover
	if err := json.Unmarshal([]byte(h.read(takeoverFile)), &t); err != nil {
		return fmt.Errorf("cannot read %s: %w", takeoverFile, err)
	}
	s.Subnet = cmp.Or(t.Subnet, s.Subnet)
	s, err := h.install(s, t.Grant)
	if err != nil {
		return err
	}
	if t.Recover {
		err = h.recoverStore(ctx, t.Grant)
	} else {
		err = h.swapStore(ctx)
	}
	if err != nil {
		return err
	}
	if err := h.converge(ctx, s); err != nil {
		return err
	}
	grant, err := h.announce(ctx, t.Grant)
	if err != nil {
		return fmt.Errorf("cannot make this node the store's only replica: %w; see 'journalctl -u kvd', and repeat the command", err)
	}
	s, err = h.install(s, grant)
	if err != nil {
		return err
	}
	if err := h.converge(ctx, s); err != nil {
		return err
	}
	return h.remove(takeoverFile)
}

func (h Host) swapStore(ctx context.Context) error {
	if !h.exists(restoredDir) {
		return nil
	}
	if err := h.setStoreAside(ctx, "before-restore"); err != nil {
		return err
	}
	if err := os.Rename(h.Root.Path(restoredDir), h.Root.Path(dataDir)); err != nil {
		return err
	}
	h.Log.Debug("moved the restored store into place")
	return atomicfile.SyncDir(filepath.Dir(h.Root.Path(dataDir)))
}

func (h Host) recoverStore(ctx context.Context, g authority.Grant) error {
	if err := h.disableStore(ctx); err != nil {
		return err
	}
	dir := h.Root.Path(dataDir)
	// kvd.service gives the files to its user only if the directory is not that user's.
	if err := os.Chown(dir, os.Geteuid(), os.Getegid()); err != nil {
		return err
	}
	loss, err := server.RecoverAhead(server.Config{Dir: dir, PeerURLs: []string{local.URL(g.Node.Address, layout.PeerPort)}}, revisionBump)
	if err != nil {
		return err
	}
	if len(loss.Gone) > 0 {
		h.Log.Warnf("kept the store up to entry %d of term %d; later writes that only other replicas had are lost", loss.Index, loss.Term)
	}
	return h.saveTakeover(takeover{Grant: g}) // so that another attempt does not restart kvd
}

// announce writes the takeover into the store.
func (h Host) announce(ctx context.Context, g authority.Grant) (authority.Grant, error) {
	ca, err := pki.ParseCA(g.CA)
	if err != nil {
		return g, err
	}
	store, err := h.Root.Access(local.OperatorFile).Dial()
	if err != nil {
		return g, err
	}
	defer func() { _ = store.Close() }() // every write was acknowledged before
	limit := 10 * time.Minute            // for kvd to load a large store
	if _, interactive := ctx.Deadline(); !interactive {
		limit = 30 * time.Second // noded tries again, and must not keep nodectl from the lock
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		grant, err := authority.New(store).TakeOver(ctx, g.Node, authority.Testimony{Trust: g.Trust, CA: ca})
		if !local.NoQuorum(err) || !clock.Sleep(ctx, time.Second/2) {
			return grant, err
		}
	}
}
