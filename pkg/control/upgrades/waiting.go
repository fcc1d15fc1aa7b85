package upgrades

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// This file says how the releases and the nodes differ from the declared version.

const (
	// WaitingName is that of the warning about a release that waits. It is an alert only from stage 1.
	WaitingName = "waiting"
	// maxWait is for how long releases may wait before that stage, as long as a node goes without the daily timer.
	maxWait = 13 * 24 * time.Hour
)

// WaitingVersion returns the newest version that waits for a commit, or "". It may be one that nodes have from their channel.
func (s State) WaitingVersion() string {
	newest := s.Orders.Waiting.Version()
	for name, order := range s.Orders.Upgrades {
		if order.GoesBack || !s.Orders.Declared.precedes(order.Version()) {
			continue
		}
		status := s.Status(name)
		isWanted := s.CourseOf(name).Phase == "" || len(status.With(Current, Exempt)) < len(status.Nodes)
		if isWanted && esp.CompareVersions(order.Version(), newest) > 0 {
			newest = order.Version()
		}
	}
	return newest
}

// WaitingSince returns the value that Orders.WaitingSince should have.
func (s State) WaitingSince(now time.Time) time.Time {
	if s.WaitingVersion() == "" {
		return time.Time{}
	}
	return cmp.Or(s.Orders.WaitingSince, now.UTC())
}

// with completes the orders that replace those of the state.
func (s State) with(next Orders, now time.Time) Orders {
	s.Orders = next
	next.WaitingSince = s.WaitingSince(now)
	return next
}

// VersionFindings returns a warning if a release waits for a commit, and a problem if nothing brings the declared version to some nodes.
func (s State) VersionFindings(nodes []registry.Entry, now time.Time) (all []finding.Finding) {
	d, since := s.Orders.Declared, s.Orders.WaitingSince
	add := func(name string, severity finding.Severity, cause string, remedy finding.Remedy) {
		remedy.Next = finding.Nodectl("upgrade", "--status")
		all = append(all, finding.Finding{Kind: finding.Upgrade, Subject: finding.Subject{Name: name}, Severity: severity, Cause: cause, Remedy: remedy})
	}
	if version := s.WaitingVersion(); version != "" {
		add(WaitingName, finding.Warning, d.WaitError(version).Error(), finding.Remedy{})
		if !since.IsZero() && now.Sub(since) >= maxWait {
			all[0].Stage = 1
			all[0].Cause += "; releases have waited for over " + span.Format(maxWait)
		}
	}
	strays := s.strays(nodes)
	cause := fmt.Sprintf("corebox.yaml has the version %s, which is not on %s", d.Version, rollout.Some(strays))
	switch latest, _ := s.Latest(); {
	case len(strays) == 0:
	case s.Orders.Upgrades[latest].GoesBack && d.Admits(s.Orders.Upgrades[latest].Version()):
		add("version", finding.Warning, cause+" since a rollback", finding.Suggest("commit the version that runs, or run %s", finding.Nodectl("upgrade", "--retry")))
	default:
		add("version", finding.Problem, cause+", and the cluster lacks a release that brings it there", finding.Suggest("commit another version, or hand it over with %s", finding.Nodectl("upgrade")))
	}
	return all
}

// strays names the nodes that run a version which is not admitted, and that no order takes to another.
func (s State) strays(nodes []registry.Entry) (names []string) {
	d := s.Orders.Declared
	for _, n := range nodes {
		if n.Status == nil || n.Status.Version == "" || d.Admits(n.Status.Version) {
			continue
		}
		r, hasRecord := s.RecordOf(n.Name)
		order := s.Orders.Upgrades[cmp.Or(r.Upgrade, Release)]
		isComing := !order.GoesBack && d.Admits(order.Version()) && order.Selects(n.Node) && r.Standing != Exempt
		isLeaving := order.GoesBack && (!hasRecord || slices.Contains([]Standing{Waiting, Upgrading, Staged}, r.Standing))
		if !isComing && !isLeaving {
			names = append(names, n.Name)
		}
	}
	return names
}
