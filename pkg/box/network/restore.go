package network

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/nftables"

	"github.com/corebox-os/corebox/pkg/base/ruleset"
)

// write applies the rules, and remembers them for KeepRules. The caller holds mu.
func (n *Networks) write(w *wall) error {
	var parts []ruleset.Part
	for _, family := range []nftables.TableFamily{nftables.TableFamilyIPv4, nftables.TableFamilyIPv6} {
		parts = append(parts, ruleset.Part{Family: family, Table: table})
		if w.blocked.of(family == nftables.TableFamilyIPv6) {
			parts = append(parts, ruleset.Part{Family: family, Table: filterTable, Chain: acceptChain})
		}
	}
	n.admit(w)
	seal, err := ruleset.Commit(parts, w.apply)
	if err != nil {
		return err
	}
	n.written, n.admitted.nodes = seal, w.nodes
	n.admitted.detours = w.detours
	n.saveSeal()
	return nil
}

// saveSeal only logs an error: the rules are in place, and only their status suffers.
func (n *Networks) saveSeal() {
	if n.sealFile == "" {
		return
	}
	unmarked := filepath.Join(filepath.Dir(n.sealFile), ruleset.EngineUnmarked)
	err := os.RemoveAll(unmarked)
	if n.limits.isUnmarked {
		err = os.WriteFile(unmarked, nil, 0o644)
	}
	if err := errors.Join(err, slices.Concat(n.written, n.limits.seal).Save(n.sealFile)); err != nil {
		n.log.WithError(err).Warn("cannot record the nftables rules for 'nodectl firewall'")
	}
}

// KeepRules writes the nftables rules again whenever another program removes or changes them,
// until ctx ends. It keeps their digest in file, for `nodectl firewall`. Call it after Restored.
func (n *Networks) KeepRules(ctx context.Context, file string) error {
	if !n.walled {
		return os.RemoveAll(file)
	}
	n.mu.Lock()
	n.sealFile = file
	n.saveSeal()
	n.mu.Unlock()
	socket, err := ruleset.Subscribe()
	if err != nil {
		return err
	}
	defer func() { _ = socket.Close() }() // it was only read
	return ruleset.Watch(ctx, socket, 0, func() bool {
		err := n.restoreRules()
		if err != nil {
			n.log.WithError(err).Error("cannot restore the nftables rules")
		}
		return err == nil
	})
}

func (n *Networks) restoreRules() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.restoreLimits(); err != nil { // BEFORE containers are masqueraded again
		return err
	}
	err := n.written.Check()
	if !errors.Is(err, ruleset.ErrChanged) {
		return err
	}
	n.log.WithField("reason", err.Error()).Warn("restoring the nftables rules")
	return n.protect()
}
