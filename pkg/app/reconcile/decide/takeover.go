package decide

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// This file lets a restore take over from a way back that has not ended. See docs/adr/0216-savepoints.md.

// awaitedExchanges returns what the staged restores of the requested revision are about to replace.
func (p *transactionPlanner) awaitedExchanges() (all []state.Exchange) {
	for _, name := range slices.Sorted(maps.Keys(p.record.Restores)) {
		if r := p.record.Restores[name]; r.Phase == state.Staged && p.request.isTurnOf(name, r) {
			all = append(all, r.Exchanges...)
		}
	}
	return all
}

// yieldToRestore puts back only the data that the restore does not replace, and ends the transaction. No container that uses
// the data runs until the next plan has made the exchanges.
func (p *transactionPlanner) yieldToRestore() {
	p.rollBack(p.awaitedExchanges())
	p.ops.prepare = append(p.ops.prepare, Open{}, ReleaseSavepoint{}, SetTransaction{})
}

// isTurnOf reports whether the request is for the revision of a service's restore.
func (r *request) isTurnOf(service string, restore state.Restore) bool {
	s, isWanted := r.Find(service)
	return isWanted && r.Document == restore.Document && s.Consent.Revision == restore.Revision
}
