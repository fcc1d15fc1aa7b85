package network

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"reflect"
	"sync"
	"time"

	api "github.com/moby/moby/api/types/network"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/ruleset"
	"github.com/corebox-os/corebox/pkg/box/confine"
)

// portsInterval is how soon a confined container reaches a new port of its application on another node.
const portsInterval = 200 * time.Millisecond

// limits is the state of the rules that keep containers from opening connections.
type limits struct {
	metadata []netip.Addr
	guests   map[string]guest // by container

	written    *confine.Limits // nil if the kernel may have others
	seal       ruleset.Seal
	isUnmarked bool          // the kernel has refused the marks of written
	ports      confine.Ports // from which the rules were made
	timer      *time.Timer   // nil until a container is confined

	isEntranceDue bool // checkEntrances is going to run
}

func (l *limits) close() {
	for _, g := range l.guests {
		_ = g.namespace.Close() // it may be nil, and was only read
	}
	clear(l.guests)
}

// limitAhead writes the rules for a member's new addresses BEFORE its interface exists. The caller holds mu.
func (n *Networks) limitAhead(m *member, network string, s *api.EndpointSettings) error {
	m.plugs[network] = s
	defer delete(m.plugs, network)
	if err := n.writeEntrance(m.limit.application); err != nil {
		return err
	}
	return n.writeLimits(m)
}

// tidyLimits is writeLimits after a change that cannot be refused. The caller holds mu.
func (n *Networks) tidyLimits() {
	if err := n.writeLimits(nil); err != nil {
		n.log.WithError(err).Error("cannot update where containers may connect to")
	}
}

// writeLimits brings the rules of the host and of all members up to date. It fails for those of the host and of one member,
// which may be nil, and tries the others again at the next change. The caller holds mu.
func (n *Networks) writeLimits(strict *member) error {
	if !n.restored {
		return nil
	}
	n.limits.ports = confine.ReadPorts(nodeRoot())
	wanted := n.wantedLimits(n.limits.ports, n.walled && len(clusterNodes()) > 0)
	n.followPorts(wanted)
	var failure error
	var writers sync.WaitGroup // each mostly waits for the kernel
	for _, m := range n.members {
		if m.limit.policy == "" || m.namespace == "" || m.stage == ended {
			continue
		}
		policy := m.limit.seenInside(wanted.Policies[m.limit.policy])
		content := fmt.Sprint(policy.IsConfined, policy.Addresses, policy.Ports)
		if content == m.limit.written {
			continue
		}
		writers.Go(func() {
			err := writeInside(m.namespace, policy)
			switch {
			case err == nil:
				m.limit.written = content
			case m == strict:
				failure = err
			default:
				n.log.WithError(err).WithField("container", m.id).Error("cannot update where the container may connect to")
			}
		})
	}
	err := n.commitLimits(wanted)
	writers.Wait()
	return errors.Join(err, failure)
}

func writeInside(namespace string, p confine.Policy) error {
	file, err := os.Open(namespace)
	if err != nil {
		return fmt.Errorf("cannot open the container's network namespace: %w", err)
	}
	defer func() { _ = file.Close() }() // it was only read
	return p.WriteInside(file, confine.Cgroup{})
}

func (n *Networks) commitLimits(wanted confine.Limits) error {
	neverHadRules := !n.walled && n.limits.seal == nil
	if reflect.DeepEqual(&wanted, n.limits.written) || wanted.IsEmpty() && neverHadRules {
		return nil
	}
	seal, err := wanted.Commit()
	isUnmarked := errors.Is(err, unix.EPERM) && len(wanted.Marked) > 0
	if isUnmarked { // in a user namespace, a kernel may refuse to edit packets
		n.log.WithError(err).Warn("cannot mark the connections of containers, so they reach the ports of sites on other nodes")
		unmarked := wanted
		unmarked.Marked = nil
		seal, err = unmarked.Commit()
	}
	if err != nil {
		return err
	}
	n.limits.written, n.limits.seal, n.limits.isUnmarked = &wanted, seal, isUnmarked
	n.saveSeal()
	return nil
}

// restoreLimits writes the host's rules again if another program has changed them. The caller holds mu.
func (n *Networks) restoreLimits() error {
	err := n.limits.seal.Check()
	if !errors.Is(err, ruleset.ErrChanged) {
		return err
	}
	n.log.WithField("reason", err.Error()).Warn("restoring the nftables rules")
	n.limits.written = nil
	return n.writeLimits(nil)
}

// followPorts watches noded's file while a container is confined. The caller holds mu.
func (n *Networks) followPorts(l confine.Limits) {
	if n.limits.timer != nil {
		n.limits.timer.Stop()
	}
	for _, p := range l.Policies {
		if p.IsConfined {
			n.limits.timer = time.AfterFunc(portsInterval, n.checkPorts)
			return
		}
	}
}

func (n *Networks) checkPorts() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.restored { // it was closed
		return
	}
	if reflect.DeepEqual(confine.ReadPorts(nodeRoot()), n.limits.ports) {
		n.limits.timer.Reset(portsInterval)
		return
	}
	n.tidyLimits()
}
