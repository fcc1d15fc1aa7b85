//go:build !client

package simulation

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file has the version of the OS in corebox.yaml, and the rules for it. A version has one number here, so it admits only itself.

// versions have a lock of their own, because the store calls them under its own.
type versions struct {
	mu sync.Mutex
	// committed are from the commits that have changed the version, and stored from the writes that have. "" is none.
	committed, stored []naming
}

// A naming holds until the next one.
type naming struct {
	version string
	serial  int // of its commit
	at      time.Time
}

func lastOf(all []naming) string {
	if len(all) == 0 {
		return ""
	}
	return all[len(all)-1].version
}

// changeVersion mostly names the last release. It may also name an earlier one, one that does not exist, or none.
func (s story) changeVersion(f *fleet) {
	if s.ofVersions == nil || s.ofVersions.IntN(3) > 0 {
		return
	}
	_ = f.approveVersion() // converge repeats it
	f.edit(func() {
		releases := []int{1}
		for id := range f.contents {
			if number, err := strconv.Atoi(id); err == nil {
				releases = append(releases, number)
			}
		}
		slices.Sort(releases)
		last, other := strconv.Itoa(slices.Max(releases)), strconv.Itoa(releases[s.ofVersions.IntN(len(releases))])
		version := []string{last, last, last, other, other, "999", ""}[s.ofVersions.IntN(7)]
		f.note("the next commit has the version " + strconv.Quote(version))
		f.versions.mu.Lock()
		defer f.versions.mu.Unlock()
		f.versions.committed = append(f.versions.committed, naming{version: version, serial: f.serial + 1})
	})
	f.commit("", content{})
}

// osOf returns the part of corebox.yaml in a commit, or "".
func (f *fleet) osOf(commit string) string {
	serial, _ := strconv.Atoi(strings.TrimPrefix(commit, "commit"))
	f.versions.mu.Lock()
	defer f.versions.mu.Unlock()
	version := lastOf(slices.DeleteFunc(slices.Clone(f.versions.committed), func(n naming) bool { return n.serial > serial }))
	if version == "" {
		return ""
	}
	return fmt.Sprintf("os: {version: %q}\n", version)
}

// approveVersion consents to an older version.
func (f *fleet) approveVersion() error {
	ctx, cancel := context.WithTimeout(f.ctx, 10*time.Second)
	defer cancel()
	s, err := following.Read(ctx, f.operator.Client)
	if err == nil {
		err = s.ReadDetails(ctx, f.operator.Client)
	}
	if err != nil || !slices.Contains(s.Waiting(s.Dossiers), clusterfile.OSSection) {
		return err
	}
	next, _, err := s.Approve(s.Dossiers[clusterfile.OSSection].ApprovalCode(clusterfile.OSSection), s.Dossiers)
	if err != nil {
		return err
	}
	next.Version++
	return s.SetSettings(ctx, f.operator.Client, next)
}

// noteVersion is called under the store's lock, for each write.
func (f *fleet) noteVersion(e *mvccpb.Event) {
	if string(e.Kv.Key) != layout.UpgradeOrders {
		return
	}
	orders, _ := upgrades.OrdersKey.Decode(e.Kv.Value)
	version := orders.Declared.Version
	f.versions.mu.Lock()
	defer f.versions.mu.Unlock()
	if version == lastOf(f.versions.stored) {
		return
	}
	if !slices.ContainsFunc(f.versions.committed, func(n naming) bool { return n.version == version }) {
		f.violate("no commit has named the version " + strconv.Quote(version))
	}
	f.versions.stored = append(f.versions.stored, naming{version: version, at: time.Now()})
}

// checkAdmitted is called when a node gets or starts a release, which the cluster must have admitted a moment ago.
// A fault may keep the driver from cancelling an update.
func (n *node) checkAdmitted(version string) {
	if slices.ContainsFunc(n.f.nodes, (*node).hasUnseenFault) || n.isCut || n.delay > 0 {
		return
	}
	n.f.versions.mu.Lock()
	defer n.f.versions.mu.Unlock()
	for _, named := range slices.Backward(n.f.versions.stored) {
		if named.version == "" || named.version == version {
			return
		}
		if time.Since(named.at) > noticeTime {
			n.f.violate(fmt.Sprintf("%s starts %s, although the version is %s", n.Name, version, named.version))
			return
		}
	}
}

// unnamed returns how the fleet differs from the last commit's version without a finding, or "". It is called with the lock.
func (f *fleet) unnamed(s upgrades.State) string {
	f.versions.mu.Lock()
	named := lastOf(f.versions.committed)
	f.versions.mu.Unlock()
	waiting := s.Orders.Waiting.Version()
	switch {
	case s.Orders.Declared.Version != named:
		return "the cluster lacks the last commit's version"
	case waiting != "" && (named == "" || named == waiting):
		return waiting + " waits although it is admitted"
	case named == "":
		return ""
	}
	var entries []registry.Entry
	for _, n := range f.nodes {
		if u := n.status.Update; u != nil && u.Version != named && !n.isRepair {
			return n.Name + " is about to start " + u.Version
		}
		entries = append(entries, registry.Entry{Node: n.Node, Status: &registry.Status{Version: n.status.Running.Version}})
	}
	said := fmt.Sprint(s.VersionFindings(entries, time.Now()), s.Findings())
	isComing := s.Orders.Upgrades[upgrades.Release].Version() == named // hasRelease waits for that
	for _, n := range f.nodes {
		if n.status.Running.Version != named && !isComing && !strings.Contains(said, "which is not on") {
			return "no problem says that " + n.Name + " lacks the version"
		}
	}
	if waiting != "" && !strings.Contains(said, "waits until a commit") {
		return "no warning says that " + waiting + " waits"
	}
	return ""
}

// isBarred reports whether the version keeps an order from its goal, which unnamed then judges.
func isBarred(s upgrades.State, order upgrades.Order) bool {
	named := s.Orders.Declared.Version
	return named != "" && named != order.Version() && (!order.GoesBack || order.IsDeclared)
}
