// Package wireguard keeps the tunnel between a cluster's nodes in the kernel, as package tunnel has decided it. noded calls
// it. See docs/adr/0174-tunnel-between-nodes.md.
//
// There are three parts. The interface encrypts (device.go). Policy routing sends the traffic for sealed peers to it
// (routes.go). An nftables table drops what would reach them by another way (table.go). None is stored in /etc, so a
// boot of an earlier release has none of them.
//
// It acts on the network namespace of the calling thread.
package wireguard

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/node/firewall"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// outsideMark in the lowest byte of a packet's mark keeps the packet out of the tunnel. Kubernetes and its add-ons use higher bits.
// A single bit would also be set in half of the numbers that an owner may choose as a mark.
const outsideMark, markMask = 0x95, 0xff

// A Host is the tunnel of one node. Only one goroutine may use it.
type Host struct {
	Root local.Root
	// Interface is tunnel.Interface, except in tests that have several nodes on one file system.
	Interface string
	// NodeID is that of the node's certificate. The tunnel's key changes with it.
	NodeID string

	stored  *tunnel.Config // what the firewall has
	silence silence
	table   table
	prober  prober
	closed  []netip.Addr // at the last Apply
}

// NewHost returns the tunnel of the node at a root.
func NewHost(root local.Root) *Host { return &Host{Root: root, Interface: tunnel.Interface} }

// A Result is what Apply has achieved, also if it has failed.
type Result struct {
	Config   tunnel.Config             // with the node's port, the peers' interfaces and the new seals
	Key      string                    // public; empty unless the interface works
	Counters map[string]tunnel.Counter // by key
}

// Apply makes the kernel, the firewall and the node's file match a config. It changes only what differs, so it also repairs
// what other programs have removed. Whatever fails, it tries to keep the sealed pairs closed.
func (h *Host) Apply(c tunnel.Config, now time.Time) (Result, error) {
	r := Result{Config: c}
	if len(c.Peers) == 0 {
		return r, h.Remove()
	}
	r.Config = h.prober.survey(c, now)
	if !r.Config.NeedsInterface() {
		return r, errors.Join(h.removeFromKernel(), h.store(r.Config))
	}
	connectErr := h.connect(&r, now)
	r.Config = r.Config.Sealing(r.Counters)
	storeErr := h.store(r.Config) // BEFORE a pair counts as sealed, so that a boot closes it too
	// The routes come first. A pair that is being sealed then loses no packet to the table.
	outside := h.outsidePorts()
	routeErr := h.route(r.Config, outside)
	tableErr := h.table.write(h.Interface, r.Config, outside)
	h.dropQueued(r.Config)
	if r.Key != "" {
		h.prober.poke(r.Config, now)
	}
	return r, errors.Join(connectErr, storeErr, routeErr, tableErr)
}

// connect sets up the interface and its peers.
func (h *Host) connect(r *Result, now time.Time) error {
	// A copy of the node's disk has its key and not its address. Its handshakes would draw the node's traffic away.
	if !isAssigned(r.Config.Addresses[0]) {
		return nil
	}
	key, err := h.key(r.Config.Addresses[0])
	if err != nil {
		return err
	}
	d, err := openDevice(h.Interface)
	if err != nil {
		return err
	}
	defer d.close()
	port, err := d.listen(key, r.Config.Port)
	if err != nil {
		return err
	}
	r.Key, r.Config.Port = key.PublicKey().String(), port
	// The firewall has to know a peer BEFORE that can seal the pair. A full disk must not keep the others from connecting.
	// A floating address that has only moved does not wait for the disk.
	var storeErr error
	if h.stored == nil || h.stored.Port != port || !reflect.DeepEqual(h.stored.Peers, r.Config.Peers) {
		storeErr = h.store(r.Config)
	}
	forgetErr := d.forget(h.silence.overdue(d.state.Peers, now))
	r.Counters, err = d.setPeers(r.Config)
	return errors.Join(storeErr, forgetErr, err)
}

func (h *Host) store(c tunnel.Config) error {
	if err := c.Save(string(h.Root)); err != nil {
		return err
	}
	if h.stored != nil && reflect.DeepEqual(*h.stored, c) {
		return nil
	}
	if err := (firewall.Host{Root: string(h.Root)}).Update(nil); err != nil {
		return err
	}
	h.stored = &c
	return nil
}

// fixedPorts are the outside ports that all nodes have, among them the default of SSH. The kernel gives none of them to a client.
// Another port of SSH may be a client's too, so a segment to it stays outside only if the node has opened the connection.
var fixedPorts = []uint16{22, layout.EnginePort, layout.ClientPort, layout.PeerPort, layout.JoinPort, layout.InspectPort}

// outsidePorts returns the node's own TCP ports that encrypt by themselves, and that a repair of the tunnel needs.
func (h *Host) outsidePorts() []uint16 {
	ports := slices.Concat(fixedPorts, sshconfig.Ports(os.DirFS(string(h.Root))))
	slices.Sort(ports)
	return slices.Compact(ports)
}

// Disconnect deletes the interface and the key of a node that has been removed. Its sealed pairs stay closed.
func (h *Host) Disconnect() error {
	if err := deleteDevice(h.Interface); err != nil {
		return err
	}
	return h.removeFile(keyFile)
}

// Remove opens all pairs, and leaves nothing of the tunnel. On a node that has none it loads no part of the kernel.
func (h *Host) Remove() error {
	_, err := os.Stat(h.Root.Path(tunnel.File))
	if errors.Is(err, fs.ErrNotExist) && !hasDevice(h.Interface) {
		return nil
	}
	if err := h.removeFromKernel(); err != nil {
		return err
	}
	h.stored, h.closed = nil, nil
	for _, file := range []string{tunnel.SpareFile, tunnel.File} {
		if err := h.removeFile(file); err != nil {
			return err
		}
	}
	return firewall.Host{Root: string(h.Root)}.Update(nil)
}

// removeFromKernel takes the table away first, so that no packet is dropped between the steps.
func (h *Host) removeFromKernel() error {
	h.prober.close()
	if err := h.table.write(h.Interface, tunnel.Config{}, nil); err != nil {
		return err
	}
	if err := h.route(tunnel.Config{}, nil); err != nil {
		return err
	}
	return h.Disconnect()
}

// Close releases the Host's sockets. The tunnel goes on.
func (h *Host) Close() { h.prober.close() }

func (h *Host) removeFile(name string) error {
	path := h.Root.Path(name)
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot remove the tunnel: %w", err)
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}
