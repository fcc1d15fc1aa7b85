package project

import (
	"fmt"
	"slices"
)

// The files in a group's directory that concern the moves, backups and restores of its data.
const (
	HoldFile = "held.json"
	// JournalFile exists while an operation has left something to finish or to remove.
	JournalFile = "journal.json"
	// DataLock is locked during an operation. Take it BEFORE TurnLock.
	DataLock = "data.lock"
	// TurnLock is locked while the group's containers change.
	TurnLock = "lock"
)

// A Hold keeps services from starting on a node, also after a reboot.
type Hold struct {
	Services []string `json:"services"`
	// Move is the ID of the move that is taking their data away. Only the store can tell whether it has,
	// so noded ends such a hold. Any other ends with its operation.
	Move string `json:"move,omitempty"`
	// Unreadable says why nobody can tell which services it has. It then has all.
	Unreadable error `json:"-"`
}

// Has reports whether a service must not start.
func (h Hold) Has(service string) bool {
	return h.Unreadable != nil || slices.Contains(h.Services, service)
}

// Explain says why a service that the hold has cannot start, and how to give the hold up.
func (h Hold) Explain(group, service string) error {
	switch {
	case h.Unreadable != nil:
		return h.Unreadable
	case h.Move != "":
		return fmt.Errorf("service %s is stopped while its data is copied by a move; wait until that has ended, or interrupt 'appctl move' to give it up", service)
	}
	const format = "service %s is stopped while its data is copied by a backup or a restore; wait until that has ended, or give it up: " +
		"interrupt its command or, for a scheduled backup, run \"systemctl stop 'backup-%s.*.service'\" on its node"
	return fmt.Errorf(format, service, group)
}

// The helper's verbs for data. Each takes a group.
const (
	TransferVerb = "transfer" // serves package transfer's requests on its standard streams
	BackUpVerb   = "back-up"  // serves only the requests for data that a deployer may make
	CleanUpVerb  = "clean-up" // ends an operation whose process has died
)
