package firewall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/google/nftables"

	"github.com/corebox-os/corebox/pkg/base/ruleset"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
)

const (
	// sealFile describes the table as it was last written.
	sealFile = runDir + "/seal.json"
	// engineSealFile does the same for the tables of boxd, which restores them itself.
	engineSealFile     = "/run/boxd/" + ruleset.EngineSeal
	engineUnmarkedFile = "/run/boxd/" + ruleset.EngineUnmarked
)

// commit makes one transaction on the table. The caller holds the lock.
func (h Host) commit(write func() error) error {
	seal, err := ruleset.Commit([]ruleset.Part{{Family: nftables.TableFamilyINet, Table: tableName}}, write)
	if err != nil {
		return err
	}
	return seal.Save(h.path(sealFile))
}

// check compares the kernel with a stored seal.
func (h Host) check(file string) error {
	seal, err := ruleset.Load(h.path(file))
	if err != nil {
		return err
	}
	return seal.Check()
}

// update changes only the cluster's sets, which keeps the counters. If another program has been
// at the table it writes all of it, or that program's change would be sealed as ours.
func (h Host) update(list []rules.Rule, m membership) error {
	err := h.commit(func() error {
		if h.check(sealFile) != nil {
			return writeTable(list, m)
		}
		return updateSets(list, m)
	})
	if err != nil {
		return fmt.Errorf("cannot update the firewall: %w", err)
	}
	return nil
}

// restore writes the loaded rules again if the kernel's differ. It does not read the files, in
// which an edit may be half done.
func (h Host) restore(log io.Writer) error {
	return h.locked(func() error {
		list, err := h.loaded()
		if err != nil || list == nil {
			return err
		}
		reason := h.check(sealFile)
		if reason == nil {
			return nil
		}
		_, _ = fmt.Fprintf(log, "restoring the firewall: %v\n", reason)
		return h.update(list, h.membership(h.storedMembers()))
	})
}

// Keep restores the table after other programs' changes, until ctx ends. If systemd has passed a
// socket, it also returns once the ruleset is quiet: the next change starts it again.
func (h Host) Keep(ctx context.Context, passed *os.File, log io.Writer) error {
	socket, quiet := passed, 30*time.Second
	if passed == nil {
		own, err := ruleset.Subscribe()
		if err != nil {
			return err
		}
		defer func() { _ = own.Close() }() // it was only read
		socket, quiet = own, 0
	}
	return ruleset.Watch(ctx, socket, quiet, func() bool {
		err := h.restore(log)
		if err != nil {
			_, _ = fmt.Fprintln(log, err)
		}
		return err == nil
	})
}

// CheckEngine is CheckEngineRules, and also reports the rules that the kernel refuses. No restart or fallback would bring those.
func (h Host) CheckEngine() error {
	var refused error
	if _, err := os.Stat(h.path(engineUnmarkedFile)); err == nil {
		refused = errors.New("the kernel does not let boxd edit packets, so this node's containers reach the sites on other nodes without their passwords; run the node outside a user namespace")
	}
	return errors.Join(h.CheckEngineRules(), refused)
}

// CheckEngineRules returns an error if the kernel lacks the rules that boxd wrote last.
func (h Host) CheckEngineRules() error {
	err := h.check(engineSealFile)
	// boxd may be between a transaction and its seal.
	for retries := 5; err != nil && retries > 0; retries-- {
		time.Sleep(200 * time.Millisecond)
		err = h.check(engineSealFile)
	}
	if errors.Is(err, ruleset.ErrChanged) {
		return fmt.Errorf("%w, so containers may be exposed or unreachable; boxd restores its rules while it runs: run 'sudo systemctl restart boxd'", err)
	}
	return err
}
