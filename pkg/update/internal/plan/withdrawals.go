package plan

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// maxWithdrawals is how many a node remembers.
const maxWithdrawals = 1000

// A Withdrawal names a release by its root hash, so that it says nothing about another
// repository's release of the same version.
type Withdrawal struct {
	Version  string `json:"version"`
	RootHash string `json:"rootHash"`
	Reason   string `json:"reason"`
}

// Withdrawals are those that a node has ever seen, oldest first. They outlast the manifest, which a
// publisher may sign again from a stale copy.
type Withdrawals []Withdrawal

// Reason returns why a root was withdrawn, or "".
func (all Withdrawals) Reason(rootHash string) string {
	return lists.First(all, func(w Withdrawal) bool { return w.RootHash == rootHash }).Reason
}

// Learn returns the list with the withdrawals of a manifest added.
func (all Withdrawals) Learn(m manifest.Manifest) Withdrawals {
	all = slices.Clone(all)
	for _, r := range m.Releases {
		if r.Withdrawn != "" && all.Reason(r.Image.RootHash) == "" {
			all = append(all, Withdrawal{Version: r.Image.Version, RootHash: r.Image.RootHash, Reason: r.Withdrawn})
		}
	}
	return all[max(0, len(all)-maxWithdrawals):]
}

// Apply returns a copy of a manifest in which all of the list is withdrawn.
func (all Withdrawals) Apply(m manifest.Manifest) manifest.Manifest {
	m.Releases = slices.Clone(m.Releases)
	for i, r := range m.Releases {
		if r.Withdrawn == "" {
			m.Releases[i].Withdrawn = all.Reason(r.Image.RootHash)
		}
	}
	return m
}
