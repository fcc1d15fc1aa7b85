package restic

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// This file tells from the hostname in a lock whether anybody is left to release it.

// A LockedError is ErrLocked with the lock's holder.
type LockedError struct {
	Host string // empty if restic has not named it
	text string
}

func (e *LockedError) Error() string { return fmt.Sprintf("%v: %s", ErrLocked, e.text) }
func (e *LockedError) Unwrap() error { return ErrLocked }

// ProbeSuffix follows the Hostname of a run that may go on beside a backup.
const ProbeSuffix = "-p"

// Hostname returns the name under which a node locks a group's repository.
func Hostname(cluster, node, group string) string {
	return fmt.Sprintf("%.40s-%.8x", node, sha256.Sum256([]byte(cluster+" "+node+" "+group)))
}

// A Census says which nodes a cluster has, and which it has given up.
type Census struct {
	Cluster  string
	Members  []string
	Replaced []string // the IDs of the clusters that it has taken the place of
	// Known has the nodes that have run the group's backups, also under an ID that the cluster had before it regained its quorum.
	Known []string
}

// IsLost reports whether a lock of a group's repository is that of a node which the owner has given up. A member that is
// down may only be cut off from the others, and any other host may be a person's or another cluster's.
func (c Census) IsLost(host, group string) bool {
	host = strings.TrimSuffix(host, ProbeSuffix)
	node, _, found := strings.CutLast(host, "-")
	if !found {
		return false
	}
	isOf := func(cluster string) bool { return Hostname(cluster, node, group) == host }
	isNamed := func(name string) bool { return fmt.Sprintf("%.40s", name) == node }
	switch {
	case slices.ContainsFunc(c.Replaced, isOf):
		return true
	case slices.ContainsFunc(c.Members, isNamed):
		return false
	}
	hasOurForm := len(host) == len(Hostname("", node, group))
	return isOf(c.Cluster) || hasOurForm && slices.ContainsFunc(c.Known, isNamed)
}
