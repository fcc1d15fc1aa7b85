// Package escrow makes the cluster the second key of its members' encrypted disks. A member
// deposits its node key while it runs. When its TPM no longer unseals that, it appeals to a
// replica, which seals the key to the TPM's new state once an operator has approved.
//
// The cluster also keeps the generated keys of data volumes, for its backups; see VolumeKey.
//
// A node key never leaves a replica in clear, so the locked node need not be trusted. noded runs
// the Server and deposits; nodectl does the rest. See docs/adr/0062-cluster-unlock.md.
package escrow

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

const (
	// approvalTime is how long a node has to pick up its approval.
	approvalTime = time.Hour
	// appealPause limits the writes that the holder of a ticket can cause.
	appealPause = 5 * time.Second
)

// A record is the value of a key below layout.Escrow.
type record struct {
	sealed.Deposit
	// Joined and MachineID tell the depositor from a later node of the same name.
	Joined    time.Time `json:"joined"`
	MachineID string    `json:"machineID"`

	Appeal        *tpm.Policy `json:"appeal,omitempty"` // the state that the locked node reports
	Appealed      time.Time   `json:"appealed,omitzero"`
	ApprovedUntil time.Time   `json:"approvedUntil,omitzero"`
}

// An account is what a decision about one node depends on. What the store lacks is zero.
type account struct {
	node   registry.Node
	trust  registry.Trust
	record record
}

// A refusal is a decision, as opposed to a failure of the store or the network.
type refusal string

func (r refusal) Error() string { return string(r) }

// errWaiting is the response to an appeal that nobody has approved.
var errWaiting = errors.New("no operator has approved it yet")

func (a account) isMember() bool {
	_, revoked := a.trust.Revoked[a.node.ID]
	return a.node.ID != "" && !a.node.Leaving && !revoked
}

// hasDeposit holds if the node is a member, and the record is its own.
func (a account) hasDeposit() bool {
	isOwn := a.record.Joined.Equal(a.node.Joined) && a.record.MachineID == a.node.MachineID
	return a.isMember() && isOwn && len(a.record.Key) > 0
}

// approve accepts the present appeal. A fingerprint, if given, must be that appeal's.
func (a *account) approve(name, fingerprint string, now time.Time) error {
	r := &a.record
	switch {
	case !a.isMember():
		return refusal(name + " is not a member of the cluster, which never unlocks a removed node")
	case !a.hasDeposit():
		return refusal(name + " has not deposited a key: its STATE is not encrypted, or it needs its recovery key")
	case r.Appeal == nil:
		return refusal(name + " has not asked to be unlocked; it does once it has booted and reaches another replica")
	case fingerprint != "" && !strings.EqualFold(fingerprint, r.Appeal.Fingerprint()):
		return refusal(fmt.Sprintf("the request in the name of %s has another fingerprint: it may come from a copy of its disk", name))
	case fingerprint == "" && !isRoutine(r.Policy, *r.Appeal):
		return refusal(fmt.Sprintf("%s reports more than a firmware update: %s. If you know why, add --fingerprint with the one on its console",
			name, strings.Join(r.Policy.Changes(*r.Appeal), "; ")))
	}
	r.ApprovedUntil = now.Add(approvalTime)
	return nil
}

// isRoutine holds if the key stays with the same TPM, kernel arguments and signer.
func isRoutine(before, now tpm.Policy) bool {
	keepsArguments := before.Arguments == nil || bytes.Equal(before.Arguments, now.Arguments)
	keepsKey := before.Key == nil || bytes.Equal(before.Key, now.Key)
	return bytes.Equal(before.TPM, now.TPM) && keepsArguments && keepsKey
}

// A Phase says how far a node is from being unlocked.
type Phase string

// The phases.
const (
	Deposited Phase = "deposited" // the cluster has the key, and the node has not asked for it
	Locked    Phase = "locked"
	Approved  Phase = "approved"
)

// A Status is what an operator may see of a deposit.
type Status struct {
	Node    string    `json:"node"`
	Phase   Phase     `json:"phase"`
	Since   time.Time `json:"since,omitzero"`    // of the appeal
	Changes []string  `json:"changes,omitempty"` // as the node reports them
}

func (a account) status(now time.Time) Status {
	r := a.record
	if r.Appeal == nil {
		return Status{Node: a.node.Name, Phase: Deposited}
	}
	s := Status{Node: a.node.Name, Phase: Locked, Since: r.Appealed, Changes: r.Policy.Changes(*r.Appeal)}
	if now.Before(r.ApprovedUntil) {
		s.Phase = Approved
	}
	return s
}
