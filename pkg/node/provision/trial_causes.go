//go:build !client

package provision

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// This file has the failures of a trial that the coordinator tells from the others.

// checkUnagreed refuses a lock-out that the node could not report when the change was planned.
func (n *Node) checkUnagreed(t Trial, changes []change.Change) error {
	if !t.IsUnchecked {
		return nil
	}
	lost, err := n.lostAccess(changes)
	if err != nil {
		return err
	}
	for _, how := range lost.Lockouts() {
		if !slices.Contains(t.Agreed, fmt.Sprintf("%x", sha256.Sum256([]byte(how)))) {
			const format = "it needs consent, because on this node it %s; 'nodectl follow --retry' or 'nodectl apply' asks for that"
			return errcode.NeedsConsent.Mark(fmt.Errorf(format, how))
		}
	}
	return nil
}

// blame names the group of a unit that has failed in a trial of several. It comes BEFORE the revert.
func (n *Node) blame(t Trial, failure error) error {
	failed, isOfUnit := errors.AsType[unitError](failure)
	if !isOfUnit || len(t.Documents) < 2 {
		return failure
	}
	layers, _ := n.layers() // without them, each group is tried alone
	owners := slices.DeleteFunc(layers, func(l plan.Layer) bool {
		isOnTrial := slices.ContainsFunc(t.Documents, func(d GroupDocument) bool { return d.Group == l.Group })
		return !isOnTrial || !writesUnit(l.Record, failed.unit)
	})
	if len(owners) != 1 {
		return failure
	}
	return errcode.Cause{Code: errcode.Of(failure), Group: owners[0].Group}.Mark(failure)
}

// writesUnit reports whether a config has a unit's file, one of its drop-ins, or its Quadlet file.
func writesUnit(r plan.Record, unit string) bool {
	quadlet := strings.TrimSuffix(unit, ".service") + ".container"
	for name := range r.Written {
		isUnit := strings.HasPrefix(name, "/etc/systemd/system/"+unit+".d/") || name == "/etc/systemd/system/"+unit
		if isUnit || strings.HasPrefix(name, "/etc/containers/systemd/") && path.Base(name) == quadlet {
			return true
		}
	}
	return false
}
