package expiry

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file runs the workstation's own restic, so that no node sees the credentials that may delete.

const (
	maxOutput = 256 << 20
	// readRetries is how often a run that only reads may try again.
	readRetries = 3
)

// A repository is one of a destination.
type repository struct {
	settings project.Backup
	caCert   string // a file
}

// environment drops the variables that would lead restic to another repository or password.
func (r repository) environment() []string {
	all := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		return strings.HasPrefix(entry, "RESTIC_REPOSITORY") || strings.HasPrefix(entry, "RESTIC_PASSWORD")
	})
	for name, value := range r.settings.Environment {
		all = append(all, name+"="+value)
	}
	return append(all, "RESTIC_REPOSITORY="+r.settings.Repository)
}

// runOnce returns restic's output.
func (r repository) runOnce(ctx context.Context, args ...string) ([]byte, error) {
	verb := args[0]
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	output, said := &restic.Output{Verb: verb, Limit: maxOutput, GiveUp: giveUp}, &restic.Complaints{GiveUp: giveUp}
	if slices.Contains(args, "--no-lock") {
		said.MaxRetries = readRetries
	}
	if r.caCert != "" {
		args = append([]string{"--cacert", r.caCert}, args...)
	}
	cmd := exec.CommandContext(ctx, "restic", args...)
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = r.environment(), output, said, 10*time.Second
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // at which it unlocks the repository
	err := cmd.Run()
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, exec.ErrNotFound):
		return nil, errors.New("this computer has no restic; install it, because the credentials that may delete must not reach a node")
	case cmd.ProcessState == nil:
		return nil, fmt.Errorf("cannot run restic: %w", err)
	}
	return output.Content, said.Explain(verb, cmd.ProcessState.ExitCode())
}

// change runs a command that locks the repository. It removes the locks that nobody has renewed for 30 minutes.
func (r repository) change(ctx context.Context, args ...string) error {
	_, err := r.runOnce(ctx, args...)
	if !errors.Is(err, restic.ErrLocked) {
		return err
	}
	if _, err := r.runOnce(ctx, "unlock"); err != nil {
		return err
	}
	_, err = r.runOnce(ctx, args...)
	return err
}

func (r repository) list(ctx context.Context) ([]transfer.Snapshot, error) {
	output, err := r.runOnce(ctx, "snapshots", "--json", "--no-lock")
	if err != nil {
		return nil, err
	}
	return restic.ParseSnapshots(output)
}

// expire deletes nothing from a damaged repository, whose older snapshots may be the only whole ones.
func (r repository) expire(ctx context.Context, ids []string) error {
	if _, err := r.runOnce(ctx, "check", "--no-lock"); err != nil {
		return fmt.Errorf("the repository fails its check: %w", err)
	}
	if err := restic.Forget(ids, func(args ...string) error { return r.change(ctx, args...) }); err != nil {
		return err
	}
	return r.change(ctx, "prune")
}
