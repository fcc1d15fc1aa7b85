// Package gateway writes groups for deployers, on a replica. The store's policy knows only keys, and
// whoever may write a group's key could choose its selector, and so become root on any node.
// See docs/adr/0023-cluster-roles.md.
// Package blobserver calls its server in noded. On the workstation, the catalog uses its client and its checks.
package gateway

import (
	"crypto/x509"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Path, below blobstore.Path, takes an etcd TxnRequest and returns its TxnResponse.
const Path = "txn"

// verbParameter, in the query, is the command that the deployer has typed.
const verbParameter = "verb"

// ErrStale says that a group has changed since the client read it.
var ErrStale = errors.New("another operator has changed a group meanwhile; try again")

// A Denial is a refusal, as opposed to a failure of the store.
type Denial string

func (d Denial) Error() string { return "permission denied: " + string(d) }

// NotAllowed returns the Denial for a deployer of some groups.
func NotAllowed(groups []string) error {
	return Denial("these credentials can set only the group(s) " + strings.Join(groups, ", ") + "; a project is named after its directory, unless -p or its file names it")
}

// GroupsOf returns nil for any other role than a deployer.
func GroupsOf(leaf *x509.Certificate) []string {
	if !pki.HasRole(leaf, layout.Deployer) {
		return nil
	}
	return leaf.Subject.OrganizationalUnit
}

// A Deployer is the holder of a verified certificate.
type Deployer struct {
	Name   string
	Groups []string
	Store  *clientv3.Client // with the role operator
}

// owns reports whether a key or a range lies within the documents or the definitions of one of its groups.
func (who Deployer) owns(key, end []byte) bool {
	return slices.ContainsFunc(who.Groups, func(group string) bool {
		return within(key, end, string(keys.Documents(group))) || within(key, end, string(keys.Definitions(group)))
	})
}

func within(key, end []byte, prefix string) bool {
	ends := len(end) == 0 || string(end) == clientv3.GetPrefixRangeEnd(prefix)
	return ends && strings.HasPrefix(string(key), prefix)
}

// CheckRevisions lets a deployer add one revision, and forget only the revisions that are too old. Or it may change the options of the latest.
func (who Deployer) CheckRevisions(name string, old, next rollout.Group, state rollout.Rollout) error {
	added := next.Latest()
	if changesOnlyOptions(old, next) {
		return checkLimits(name, added)
	}
	if err := CheckSelector(name, added, old, state); err != nil {
		return err
	}
	if added.Number != old.Latest().Number+1 {
		return Denial(ErrStale.Error())
	}
	kept := next.Revisions[:len(next.Revisions)-1]
	for _, r := range old.Revisions {
		if len(kept) > 0 && reflect.DeepEqual(kept[0], r) {
			kept = kept[1:]
		} else if r.Number > added.Number-rollout.MaxHistory || r.Is(state.Stable) {
			return Denial("a deployer cannot change a group's history")
		}
	}
	if len(kept) > 0 || added.Author != who.Name {
		return Denial("a deployer cannot change a group's history")
	}
	return checkLimits(name, added)
}

func checkLimits(name string, r rollout.Revision) error {
	if err := rollout.CheckLimits(name, r); err != nil {
		return Denial(err.Error())
	}
	return nil
}

func changesOnlyOptions(old, next rollout.Group) bool {
	if len(old.Revisions) == 0 || old.Latest().HasOptionsOf(next.Latest()) {
		return false
	}
	amended := slices.Clone(old.Revisions)
	amended[len(amended)-1] = old.Latest().WithOptionsOf(next.Latest())
	return reflect.DeepEqual(amended, next.Revisions)
}

// CheckSelector accepts the selector that an operator has last given the group or, if that
// revision has failed, the selector in effect.
func CheckSelector(name string, r rollout.Revision, g rollout.Group, state rollout.Rollout) error {
	current := g.Latest()
	if current.Is(state.Target) {
		current = state.Limits()
	}
	switch {
	case current.Number == 0:
		return Denial(fmt.Sprintf("only an operator can create group %s, because that chooses its nodes", name))
	case !slices.Equal(r.Selector, current.Selector):
		return Denial(fmt.Sprintf("only an operator can change the selector of group %s, which is %q", name, current.Selector))
	}
	return nil
}
