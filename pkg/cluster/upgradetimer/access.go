//go:build !client

package upgradetimer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// A Cluster is the timer's cluster, as the owner reaches it.
type Cluster struct {
	Addresses []string
	Issue     func() (local.Bundle, error)
	Revoke    func(id string) error
	Warn      func(line string)
}

// grant builds the timer's directory beside the present one, and swaps them once the new credentials have worked.
func (t Timer) grant(ctx context.Context, job Job, cluster Cluster) error {
	draft := Timer{Context: t.Context, dir: t.dir + ".new"}
	if err := os.RemoveAll(draft.dir); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(draft.dir) }() // the next run removes what remains
	bundle, err := cluster.Issue()
	if err != nil {
		return fmt.Errorf("cannot get credentials for the timer: %w", err)
	}
	if err := draft.fill(ctx, job, bundle, cluster); err != nil {
		draft.withdrawKey(ctx, draft.own().Addresses, cluster.Warn)
		return errors.Join(err, revoke(draft.own(), cluster))
	}
	if old := t.own(); old.Dir != "" && len(contexts.Store(draft.dir).Trusting(old.CAs())) > 0 { // and not of a cluster that is lost
		t.withdrawKey(ctx, old.Addresses, cluster.Warn)
		if err := revoke(old, cluster); err != nil {
			cluster.Warn(err.Error())
		}
	}
	if err := os.RemoveAll(t.dir); err != nil {
		return err
	}
	if err := os.Rename(draft.dir, t.dir); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(t.dir))
}

func (t Timer) fill(ctx context.Context, job Job, bundle local.Bundle, cluster Cluster) error {
	own, err := contexts.Store(t.dir).AddUnattended(t.Context, bundle)
	if err != nil {
		return err
	}
	if err := jsonfile.Write(filepath.Join(t.dir, jobFile), job, 0o600); err != nil {
		return err
	}
	if err := t.Follow(ctx, cluster.Addresses, cluster.Warn); err != nil {
		return err
	}
	if err := output(ctx, t.environment(job), "", job.program(), "nodes", "--context", own.Name, "--timeout", "1m"); err != nil {
		return fmt.Errorf("the timer cannot reach the cluster without your SSH agent, which a jump host may need: %w", err)
	}
	return nil
}

func revoke(c contexts.Context, cluster Cluster) error {
	if c.Dir == "" {
		return nil
	}
	cert, err := c.Certificate()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	id := cert.Subject.SerialNumber
	if err := cluster.Revoke(id); err != nil {
		return fmt.Errorf("the timer's credentials are deleted here, but not revoked: %w; run 'nodectl credentials --revoke %s'", err, id)
	}
	return nil
}

// Follow gives the timer the addresses that the owner's context now has. It logs in as the owner to each that is new,
// and leaves out one where that fails.
func (t Timer) Follow(ctx context.Context, addresses []string, warn func(string)) error {
	own := t.own()
	var usable []string
	for _, address := range addresses {
		if !slices.Contains(own.Addresses, address) {
			if err := own.AuthorizeKey(ctx, address); err != nil {
				warn(fmt.Sprintf("the upgrade timer goes without %s until you run 'nodectl upgrade-timer' again: %v", address, err))
				continue
			}
		}
		usable = append(usable, address)
	}
	if len(usable) == 0 && len(addresses) > 0 {
		return fmt.Errorf("cannot give the timer's SSH key to %s", strings.Join(addresses, " or "))
	}
	return contexts.Store(t.dir).SetAddresses(t.Context, usable)
}

// withdrawKey only warns: the key is deleted next, and it opens nothing without a certificate.
func (t Timer) withdrawKey(ctx context.Context, addresses []string, warn func(string)) {
	for _, address := range addresses {
		if err := t.own().WithdrawKey(ctx, address); err != nil {
			warn(fmt.Sprintf("the timer's old key stays in ~/.ssh/authorized_keys of %s: %v", address, err))
		}
	}
}
