//go:build !client

package escrow

import (
	"crypto/subtle"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

// deposit takes the key of the member whose certificate has an ID. That ends its appeal.
func (a *account) deposit(id string, d sealed.Deposit) error {
	if !a.isMember() || a.node.ID != id {
		return refusal("permission denied: the node is not a member of the cluster")
	}
	if _, err := tpm.Seal(d.Key, d.Policy); err != nil || d.Ticket == "" {
		return refusal("the deposit is invalid")
	}
	a.record = record{Deposit: d, Joined: a.node.Joined, MachineID: a.node.MachineID}
	return nil
}

// appeal records a locked node's state, or uses up the approval for that state.
func (a *account) appeal(ticket string, state tpm.Policy, now time.Time) (tpm.Sealed, error) {
	r := &a.record
	if !a.hasDeposit() || subtle.ConstantTimeCompare([]byte(ticket), []byte(r.Ticket)) != 1 {
		return tpm.Sealed{}, refusal("the cluster has no key for this disk: the node was removed, or has not deposited it; use the recovery key")
	}
	s, err := tpm.Seal(r.Key, state)
	if err != nil {
		return tpm.Sealed{}, refusal(err.Error())
	}
	isNew := r.Appeal == nil || r.Appeal.Fingerprint() != state.Fingerprint()
	switch {
	case isNew && now.Sub(r.Appealed).Abs() >= appealPause:
		r.Appeal, r.Appealed, r.ApprovedUntil = &state, now, time.Time{}
	case !isNew && now.Before(r.ApprovedUntil):
		r.ApprovedUntil = time.Time{} // if the seal does not work, the node must not reboot for ever
		return s, nil
	}
	return tpm.Sealed{}, errWaiting
}
