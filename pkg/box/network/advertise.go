package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	api "github.com/moby/moby/api/types/network"
	"github.com/sirupsen/logrus"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/tasks"
)

// A schedule says how often a container's interface announces its addresses.
type schedule struct {
	count    int
	interval time.Duration
}

// parseSchedule has dockerd's defaults, limits and messages.
func parseSchedule(options map[string]string) (schedule, error) {
	count, err := strconv.Atoi(cmp.Or(options[optionAnnouncements], "3"))
	if err != nil {
		return schedule{}, wrong("value for option %s %q must be an integer", optionAnnouncements, options[optionAnnouncements])
	}
	if count < 0 || count > 3 {
		return schedule{}, wrong("%s must be in the range 0 to 3", optionAnnouncements)
	}
	milliseconds, err := strconv.Atoi(cmp.Or(options[optionInterval], "1000"))
	if err != nil {
		return schedule{}, wrong("value for option %s %q must be integer milliseconds", optionInterval, options[optionInterval])
	}
	if milliseconds < 100 || milliseconds > 2000 {
		return schedule{}, wrong("%s must be in the range 100 to 2000", optionInterval)
	}
	return schedule{count, time.Duration(milliseconds) * time.Millisecond}, nil
}

func scheduleOf(one *api.Network) schedule {
	hasARP := one.Driver == "bridge" || hasParent(one.Driver) && !isLayer3(one)
	if !hasARP {
		return schedule{}
	}
	s, _ := parseSchedule(one.Options) // they were checked when the network was created
	return s
}

// An advertiser announces addresses in the background, from the containers' own interfaces. Unlike the
// announcer it teaches switches where a MAC address is, and repeats what a LAN may have dropped.
//
// It holds nothing of a container between two messages, because that would keep the interface of one
// that has stopped. So nobody has to stop it: a message for an address that has gone is not sent.
type advertiser struct {
	log     *logrus.Entry
	ctx     context.Context
	cancel  context.CancelFunc
	running tasks.Group
	threads chan struct{} // limits how many wait for a socket to close
}

func newAdvertiser(log *logrus.Entry) *advertiser {
	ctx, cancel := context.WithCancel(context.Background())
	return &advertiser{log: log, ctx: ctx, cancel: cancel, threads: make(chan struct{}, 8)}
}

func (a *advertiser) close() {
	a.cancel()
	a.running.Close()
}

// start begins a schedule. port is the host's end of a new veth pair, or "".
func (a *advertiser) start(namespace, port string, addresses []netip.Addr, s schedule) {
	if s.count == 0 {
		return
	}
	a.running.Go(func() {
		a.awaitPort(port)
		next := time.Now()
		for range s.count {
			if !clock.Sleep(a.ctx, time.Until(next)) {
				return
			}
			next = next.Add(s.interval)
			if err := a.send(namespace, addresses); err != nil {
				a.log.WithError(err).Debug("cannot announce the addresses of a container, which may have stopped")
			}
		}
	})
}

// awaitPort waits until the bridge forwards a port's frames, which the kernel may put off for a second.
func (a *advertiser) awaitPort(port string) {
	const tries, delay = 50, 25 * time.Millisecond
	if port == "" {
		return
	}
	for range tries {
		link, err := netlink.LinkByName(port)
		if err != nil || link.Attrs().OperState == netlink.OperUp || !clock.Sleep(a.ctx, delay) {
			return
		}
	}
}

func (a *advertiser) send(namespace string, addresses []netip.Addr) error {
	a.threads <- struct{}{}
	defer func() { <-a.threads }()
	if err := a.ctx.Err(); err != nil {
		return err
	}
	ns, err := netns.GetFromPath(namespace)
	if err != nil {
		return err
	}
	defer func() { _ = ns.Close() }()
	return inNamespace(int(ns), func() error { return announceOwn(addresses) })
}

// announceOwn announces those of some addresses that the thread's network namespace has.
func announceOwn(addresses []netip.Addr) error {
	own, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // by the container's next network
		return fmt.Errorf("cannot list the addresses: %w", err)
	}
	socket, err := packetSocket()
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(socket) }()
	for _, address := range addresses {
		at := slices.IndexFunc(own, func(a netlink.Addr) bool { return a.IP.Equal(address.AsSlice()) })
		if at < 0 {
			continue
		}
		link, err := netlink.LinkByIndex(own[at].LinkIndex)
		if err != nil {
			return fmt.Errorf("cannot find the interface of %s: %w", address, err)
		}
		if err := sendAnnouncement(socket, link, link.Attrs().HardwareAddr, address); err != nil {
			return err
		}
	}
	return nil
}

// Announce follows Restore. It announces a container's addresses once more, because the last
// engine may have exited before it had done so.
func (n *Networks) Announce(id, namespace string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.members[id]
	if m == nil {
		return
	}
	m.namespace = namespace
	for network, s := range m.plugs {
		n.advertiser.start(namespace, "", addresses(s), schedule{count: min(1, scheduleOf(n.all[network]).count)})
	}
}
