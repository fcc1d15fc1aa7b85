//go:build !client

package provision

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/proc"
	"github.com/corebox-os/corebox/pkg/boot/etc"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

const revertUnit = "corebox-config-revert"

var (
	errOnTrial = errors.New("a config is on trial or was interrupted; run 'nodectl config confirm' or 'nodectl config revert'")
	errGroup   = errors.New("a group's config is on trial; wait for its rollout, or run 'nodectl config revert' to fail it")
	errNoTrial = errors.New("no config is on trial: it was confirmed or reverted already")
)

func (n *Node) changesFor(ctx context.Context, d Document) ([]change.Change, error) {
	var report document.Report
	changes, err := n.plan(d, n.load(ctx, d, &report), true, &report)
	n.logf("%s", &report)
	return changes, err
}

func visible(changes []change.Change) []change.Change {
	return slices.DeleteFunc(changes, func(c change.Change) bool { return c.Path == appliedFile || c.Path == groupsFile })
}

// Diff returns what Apply would change.
func (n *Node) Diff(ctx context.Context, d Document) ([]change.Change, error) {
	changes, err := n.changesFor(ctx, d)
	n.warn(n.checkAccess(changes))
	if err != nil {
		return visible(changes), err
	}
	sw, err := n.planSwitch(changes)
	if err == nil {
		sw.warnDeferred()
	}
	return visible(changes), err
}

// Apply replaces the node's config, and returns the changes that it made. With a trial
// period they are reverted after that time, or at the next boot, unless Confirm is called.
func (n *Node) Apply(ctx context.Context, d Document, trial time.Duration) (made []change.Change, err error) {
	err = n.locked(func() error {
		log := n.undoLog()
		if log.Touches(groupsFile) {
			return errGroup
		} else if log.Open() {
			return errOnTrial
		}
		changes, err := n.changesFor(ctx, d)
		if err != nil {
			return err
		}
		if err := n.checkOwnAccess(changes, trial > 0); err != nil {
			return fmt.Errorf("cannot apply the config: %w", err)
		}
		if err := n.prefetch(ctx, changes); err != nil {
			return err
		}
		sw, err := n.planSwitch(changes)
		if err != nil {
			return err
		}
		n.warn(n.checkSecrets(n.secretNeeds(changes))) // of a new unit, which waits
		if trial > 0 {                                 // first, so that it also fires if this process dies
			if err := n.startTimer(trial); err != nil {
				return err
			}
		}
		if err := sw.begin(func() error { return n.begin(changes) }); err != nil {
			return errors.Join(err, n.stopTimer())
		}
		made = visible(changes)
		if trial == 0 {
			err = n.finish()
		}
		// The files are in place even if the commit failed, so systemd has to be told.
		err = errors.Join(err, sw.finish())
		return errors.Join(err, n.noteConnections(made))
	})
	return made, err
}

// finish commits. That also settles a first boot whose own config was refused.
func (n *Node) finish() error {
	if err := n.undoLog().Commit(); err != nil {
		return err
	}
	n.growState()
	if err := n.dropWithdrawnKeys(); err != nil {
		n.logf("warning: cannot remove the SSH keys that the platform has withdrawn: %v", err)
	}
	for _, file := range []string{cloneFile, refusedCheck, noticeFile} {
		if err := os.RemoveAll(n.path(file)); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) startTimer(after time.Duration) error {
	verb, operand := "config", "revert"
	if n.project != "" {
		verb, operand = "group-trial", n.project
	}
	return n.Run("systemd-run", "--quiet", "--collect", "--unit="+n.ofTrial(revertUnit), proc.TimerOption(after),
		"--timer-property=AccuracySec=1s", "/usr/bin/nodectl", verb, operand)
}

func (n *Node) stopTimer() error { return n.Run("systemctl", "stop", n.ofTrial(revertUnit)+".timer") }

// Confirm keeps the config that is on trial.
func (n *Node) Confirm() error {
	return n.locked(func() error {
		if !n.undoLog().Open() {
			return errNoTrial
		}
		if n.undoLog().Touches(groupsFile) {
			return errGroup
		}
		if !n.undoLog().Whole() {
			return errors.New("cannot confirm: the config is only partly in place; run 'nodectl config revert'")
		}
		if err := n.checkTrialAccess(); err != nil {
			return fmt.Errorf("cannot confirm: %w", err)
		}
		if err := n.finish(); err != nil {
			return err
		}
		return n.stopTimer()
	})
}

// Revert undoes the config that is on trial, and returns the changes that this took.
func (n *Node) Revert() (made []change.Change, err error) {
	err = n.locked(func() error {
		if !n.undoLog().Open() {
			return errors.Join(errNoTrial, n.resumeSwitch())
		}
		if n.undoLog().Touches(groupsFile) {
			made, err = n.revertGroups(errors.New("reverted on the node, by its timer or by 'nodectl config revert'"))
			return err
		}
		sw := n.beginRevert(nil)
		n.keepEdits()
		made, err = n.undoLog().Rollback()
		if err == nil { // otherwise the timer stays, and tries again
			err = n.stopTimer()
		}
		// Whatever was undone takes effect, also after an error.
		return errors.Join(err, sw.finish())
	})
	return visible(made), err
}

// Document returns the applied config as it was written.
func (n *Node) Document() ([]byte, error) {
	a, _, err := n.applied()
	if err == nil && a.Document == nil {
		err = errors.New("no config has been applied to this node")
	}
	return a.Document, err
}

// A Drift is a path that is no longer as the config or the image left it.
type Drift struct {
	Path    string `json:"path"`
	From    string `json:"from"` // "config" or "image"
	Deleted bool   `json:"deleted"`
}

// Drift compares the paths of the node's config and of its groups' configs, and all of /etc,
// with what they were set to.
func (n *Node) Drift() ([]Drift, error) {
	a, _, err := n.applied()
	if err != nil {
		return nil, err
	}
	groups, _, err := n.groups()
	if err != nil {
		return nil, err
	}
	drift := []Drift{}
	intact := plan.Intact(n.tree(), append(groups.layers(), plan.Layer{Record: a.Record}))
	for path, ok := range intact {
		if !ok {
			e, err := n.tree().Lookup(path)
			drift = append(drift, Drift{path, "config", err == nil && e.Kind == change.Absent})
		}
	}
	changes, err := etc.Store(n.path(string(etc.Default))).Changes()
	for _, c := range changes {
		if _, ours := intact[c.Path]; !ours {
			drift = append(drift, Drift{c.Path, "image", c.Deleted})
		}
	}
	slices.SortFunc(drift, func(a, b Drift) int { return strings.Compare(a.Path, b.Path) })
	return drift, err
}
