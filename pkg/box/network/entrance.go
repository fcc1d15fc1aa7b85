package network

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/box/entrance"
)

// entranceInterval is how soon an entrance opens if nobody says that its file has gone, and how soon a failure is repaired.
const entranceInterval = 500 * time.Millisecond

// unknownEntrance is what a container has that an earlier engine has started.
const unknownEntrance entrance.State = "unknown"

// ApplyEntrance returns when the stored state of an application's entrance is in force in all its containers.
func (n *Networks) ApplyEntrance(application string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.writeEntrance(application)
}

// tidyEntrances is tidyEntrance for all applications.
func (n *Networks) tidyEntrances() {
	applications := map[string]bool{}
	for _, m := range n.members {
		applications[m.limit.application] = true
	}
	for application := range applications {
		n.tidyEntrance(application)
	}
}

// tidyEntrance is writeEntrance after a change that cannot be refused. The caller holds mu.
func (n *Networks) tidyEntrance(application string) {
	if err := n.writeEntrance(application); err != nil {
		n.log.WithError(err).WithField("application", application).Error("cannot update who may connect to the application")
	}
}

// writeEntrance compares the file with the rules of each member. It does that again while any is not open. The caller holds mu.
func (n *Networks) writeEntrance(application string) error {
	if application == "" {
		return nil
	}
	wanted := confine.Entrance{State: entrance.Read(localOf(application))}
	members := n.membersOf(application)
	for _, m := range members {
		if wanted.State != entrance.Open {
			wanted.Own = append(wanted.Own, m.addresses()...)
		}
	}
	slices.SortFunc(wanted.Own, netip.Addr.Compare)
	failures := make([]error, len(members))
	var writers sync.WaitGroup // each mostly waits for the kernel
	for i, m := range members {
		writers.Go(func() {
			n.setWatch(m, m.wantedWatch(wanted.State))
			if !m.entrance.Equal(wanted) {
				failures[i] = m.setEntrance(wanted)
			}
		})
	}
	writers.Wait()
	switch wanted.State {
	case entrance.Draining:
		n.forgetContacts(application)
	case entrance.Closed: // again and again, so that a power cut loses little
		n.noteContacts(application, members)
	}
	err := errors.Join(failures...)
	isSettled := err == nil && (wanted.State == entrance.Open || len(members) == 0)
	if !isSettled && !n.limits.isEntranceDue {
		n.limits.isEntranceDue = true
		time.AfterFunc(entranceInterval, n.checkEntrances)
	}
	return err
}

// membersOf returns the containers of an application that have a network namespace. The caller holds mu.
func (n *Networks) membersOf(application string) (members []*member) {
	for _, m := range n.members {
		if application != "" && m.limit.application == application && m.namespace != "" && m.stage != ended {
			members = append(members, m)
		}
	}
	return members
}

func (n *Networks) checkEntrances() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.limits.isEntranceDue = false
	n.tidyEntrances() // there are no members after Close
}

func (m *member) setEntrance(e confine.Entrance) error {
	namespace, err := os.Open(m.namespace)
	if err != nil {
		return fmt.Errorf("cannot open the network namespace of %s: %w", m.name, err)
	}
	defer func() { _ = namespace.Close() }() // it was only read
	isClosing := e.State == entrance.Closed && m.entrance.State != entrance.Closed
	m.entrance.State = unknownEntrance // until all has worked
	if err := e.WriteInside(namespace); err != nil {
		return err
	}
	if isClosing {
		if err := e.Disconnect(namespace); err != nil {
			return err
		}
	}
	m.entrance = e
	return nil
}
