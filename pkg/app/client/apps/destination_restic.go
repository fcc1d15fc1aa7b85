package apps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file says how restic is run for ReadDestination, and what its results mean.

// RunRestic runs restic on a server that need not be a node, and returns a result for each run. Its error is for all of them.
type RunRestic func(context.Context, []ResticRun) ([]ResticResult, error)

// A ResticRun is one invocation of restic, from an image.
type ResticRun struct {
	Image       string
	Repository  string // an absolute path is a directory of the server
	Environment map[string]string
	Files       map[string][]byte // by their paths in the image
	Args        []string
}

// A ResticResult is the end of a ResticRun.
type ResticResult struct {
	Output  []byte
	Code    int    // restic's exit code, or 0 if it has none
	Failure string // empty if restic has succeeded
	// HasIgnored says that restic has succeeded without a snapshot that it cannot read.
	HasIgnored bool
}

func resticRun(b project.Backup, args ...string) ResticRun {
	args = append(args, "--no-lock", "--no-cache", "--quiet")
	if name := project.CredentialsDir + "ca-cert"; b.Files[name] != nil {
		args = append(args, "--cacert", name)
	}
	return ResticRun{Image: b.Image.Pinned, Repository: b.Repository, Environment: b.Environment, Files: b.Files, Args: args}
}

func listingOf(b project.Backup) ResticRun { return resticRun(b, "snapshots", "--json") }

// warning returns a RunRestic that also names each repository whose listing is incomplete.
func (run RunRestic) warning(log io.Writer) RunRestic {
	return func(ctx context.Context, runs []ResticRun) ([]ResticResult, error) {
		results, err := run(ctx, runs)
		for i, result := range results {
			if result.HasIgnored {
				const format = "warning: %s has a damaged snapshot, which may be newer than the one that is restored\n"
				_, _ = fmt.Fprintf(log, format, PublicDestination(Destination{Repository: runs[i].Repository})) // the plan has the age
			}
		}
		return results, err
	}
}

func (run RunRestic) one(ctx context.Context, b project.Backup, args ...string) ([]byte, error) {
	results, err := run(ctx, []ResticRun{resticRun(b, args...)})
	if err != nil {
		return nil, err
	}
	return results[0].Output, results[0].err(b)
}

func (run RunRestic) list(ctx context.Context, b project.Backup) ([]transfer.Snapshot, error) {
	results, err := run(ctx, []ResticRun{listingOf(b)})
	if err != nil {
		return nil, err
	}
	return results[0].snapshots(b)
}

// err quotes no credentials of the repository.
func (r ResticResult) err(b project.Backup) error {
	if r.Failure == "" {
		return nil
	}
	if err := restic.ErrorOfCode(r.Code); err != nil {
		return err
	}
	text := strings.ReplaceAll(r.Failure, b.Repository, project.ClusterBackup{Backup: b}.Public().Repository)
	for _, secret := range b.Secrets() {
		if len(secret) >= 8 { // a shorter value, such as a region, would match other words
			text = strings.ReplaceAll(text, secret, "***")
		}
	}
	return errors.New(text)
}

func (r ResticResult) snapshots(b project.Backup) (all []transfer.Snapshot, err error) {
	if err := r.err(b); err != nil {
		return nil, err
	}
	all, err = restic.ParseSnapshots(r.Output)
	if err != nil {
		return nil, err
	}
	return backupset.Sort(transfer.WithoutOriginals(all)), nil
}
