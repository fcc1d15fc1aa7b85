package repository

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/pipes"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file runs restic in a container.

const (
	// lockPatience is how long a run waits for a live lock.
	lockPatience = time.Minute
	// briefRetries is how often a brief run lets restic try again. It would go on for 15 minutes.
	briefRetries = 2
	// MaxOutput bounds the output that is decoded in one piece.
	MaxOutput = 64 << 20
)

// A Run is one invocation of restic.
type Run struct {
	Args    []string
	Mounts  []mount.Mount
	Stdout  io.Writer // if nil, the operator sees restic's progress
	isBrief bool      // it is the first contact with the repository
	Stdin   func(context.Context, io.Writer) error
	// stopsAt, unless it is "", is the line of its output at which a check has done enough.
	stopsAt string
	// ViewMount, unless it is "", is the mount of a view without which restic must save no snapshot.
	ViewMount string
}

// onlyReads reports whether the run writes nothing to the repository, not even a lock.
func (one Run) onlyReads() bool {
	isReader := slices.Contains([]string{"cat", "check", "dump", "find", "ls", "restore", "snapshots", "stats"}, one.Args[0])
	return isReader && slices.Contains(one.Args, "--no-lock")
}

// image returns the image that runs: the one that the settings name, or the present default in place of the former.
// Package supply pulls that.
func (r *Repository) image(ctx context.Context) project.Image {
	named := r.Service.Restic()
	if named.Name != project.FormerRestic {
		return named
	}
	found, err := r.Op.Boxd().ImageInspect(ctx, project.DefaultRestic)
	if err != nil {
		return named
	}
	return project.Image{Name: project.DefaultRestic, Pinned: found.ID}
}

func (r *Repository) container(one Run, image project.Image) client.ContainerCreateOptions {
	environment := []string{"RESTIC_REPOSITORY=" + r.Settings.Repository, "RESTIC_PROGRESS_FPS=0.1"}
	mounts, root := slices.Clip(one.Mounts), "/"
	if one.ViewMount != "" { // restic writes to its cache between its last read and the snapshot
		mounts, root = append(mounts, operation.Bind(one.ViewMount, "/view", true)), path.Join("/view", frozen.RootLink)
	}
	environment = append(environment, "RESTIC_CACHE_DIR="+path.Join(root, "cache"))
	if one.ViewMount != "" && r.Settings.Environment["TMPDIR"] == "" { // it does without a cache that is gone from the start
		environment = append(environment, "TMPDIR="+path.Join(root, "tmp"))
	}
	if one.ViewMount != "" && r.Settings.Environment["RESTIC_FEATURES"] == "" {
		environment = append(environment, featuresForViews(image)...)
	}
	for name, value := range r.Settings.Environment {
		environment = append(environment, name+"="+value)
	}
	if slices.Contains(one.Args, "--time") { // which restic reads in its own time zone
		environment = append(slices.DeleteFunc(environment, func(entry string) bool { return strings.HasPrefix(entry, "TZ=") }), "TZ=UTC")
	}
	host := &container.HostConfig{NetworkMode: "host", LogConfig: container.LogConfig{Type: "none"}, Mounts: mounts}
	if !r.HasNoCache {
		host.Mounts = append(host.Mounts, operation.Bind(r.Op.Local.Path("restic"), "/cache", false))
	}
	if r.Settings.IsInDirectory() {
		host.Mounts, environment[0] = append(host.Mounts, operation.Bind(r.Settings.Repository, "/repository", rehearsal.IsOn(r.Op.Node.Root))), "RESTIC_REPOSITORY=/repository"
	}
	if len(one.Mounts) > 0 {
		host.CapAdd = []string{"SYS_ADMIN"} // for the extended attributes trusted.* and security.*
	}
	if one.Args[0] == "unlock" { // see unlockAs
		host.SecurityOpt = []string{noProbes}
	}
	config := &container.Config{
		Image: image.Pinned, Entrypoint: []string{"restic"}, Cmd: one.Args, Env: environment, User: "0:0", Hostname: r.hostname,
		StopSignal: "SIGINT", // at which it unlocks the repository
	}
	if one.Stdin != nil {
		config.OpenStdin, config.StdinOnce, config.AttachStdin = true, true, true
	}
	if name := project.CredentialsDir + "ca-cert"; r.Settings.Files[name] != nil {
		config.Entrypoint = append(config.Entrypoint, "--cacert", name)
	}
	config.Labels = map[string]string{rehearsal.ExemptLabel: "restic", egress.MetadataLabel: "true"} // an instance's role may admit it to the bucket
	if r.Op.IsExclusive() || r.IsOfTurn {
		config.Labels[operation.Label] = r.Op.Local.Group
	}
	return client.ContainerCreateOptions{Config: config, HostConfig: host}
}

func (r *Repository) giveFiles(ctx context.Context, id string) error {
	if len(r.Settings.Files) == 0 {
		return nil
	}
	var content bytes.Buffer
	archive := tar.NewWriter(&content)
	for name, text := range r.Settings.Files {
		if err := archive.WriteHeader(&tar.Header{Name: name[1:], Mode: 0o600, Size: int64(len(text))}); err != nil {
			return err
		}
		_, _ = archive.Write(text) // Close reports that
	}
	if err := archive.Close(); err != nil {
		return err
	}
	_, err := r.Op.Boxd().CopyToContainer(ctx, id, client.CopyToContainerOptions{DestinationPath: "/", Content: &content})
	return err
}

// Do is restic for a command whose output nobody needs.
func (r *Repository) Do(ctx context.Context, args ...string) error {
	return r.Run(ctx, Run{Args: args, Stdout: io.Discard})
}

// Run removes the locks that nobody is left to release, and waits a while for any other.
func (r *Repository) Run(ctx context.Context, one Run) error {
	if err := cmp.Or(restic.CheckRESTURL(r.Settings.Repository), r.checkDirectory()); err != nil {
		return err
	}
	unlocked := map[string]bool{} // by hostname
	for began := time.Now(); ; {
		err := r.RunOnce(ctx, one)
		if errors.Is(err, restic.ErrPassword) && r.Settings.MisreadPassword != "" {
			r.Settings.Environment = maps.Clone(r.Settings.Environment) // the service shares it
			r.Settings.Environment[project.PasswordVariable], r.Settings.MisreadPassword, r.IsMisread = r.Settings.MisreadPassword, "", true
			continue
		}
		locked, isLocked := errors.AsType[*restic.LockedError](err)
		if !isLocked || ctx.Err() != nil {
			return err
		}
		if host := r.unlockerFor(ctx, locked); r.Op.IsExclusive() && !unlocked[host] {
			unlocked[host] = true
			if err := r.unlockAs(ctx, host); err != nil {
				return err
			}
			continue
		}
		if time.Since(began) >= lockPatience {
			return err
		}
		r.Op.Notef("waiting, because %v", err)
		r.Op.Host().Sleep(ctx, lockPatience/6)
	}
}

// checkDirectory lets an application's own directory be missing in the cluster's destination.
func (r *Repository) checkDirectory() error {
	dir := r.Settings.Repository
	if !r.Settings.IsInDirectory() || observe.Exists(observe.RealPath(dir)) {
		return nil
	}
	if r.Settings.IsInherited {
		dir = path.Dir(dir)
	}
	if observe.Exists(observe.RealPath(dir)) {
		return restic.ErrNoRepository
	}
	return fmt.Errorf("the repository's directory %s does not exist on the node; create it, or mount its disk", dir)
}

// RunOnce is Run without a second attempt.
func (r *Repository) RunOnce(ctx context.Context, one Run) error {
	if rehearsal.IsOn(r.Op.Node.Root) && !one.onlyReads() {
		return rehearsal.ErrReadOnly
	}
	created, err := r.Op.Boxd().ContainerCreate(ctx, r.container(one, r.image(ctx)))
	if err != nil {
		return fmt.Errorf("cannot start restic: %w", err)
	}
	defer r.Op.Node.Discard(ctx, created.ID)
	if err := r.giveFiles(ctx, created.ID); err != nil {
		return fmt.Errorf("cannot give restic its files: %w", err)
	}
	if one.Stdout == nil {
		one.Stdout = &pipes.Lines{Each: r.showProgress}
	}
	isStopped := false
	if one.stopsAt != "" {
		one.Stdout = &pipes.Lines{Each: func(line string) {
			if line == one.stopsAt { // its standard error is still read to the end
				isStopped = true
				_, _ = r.Op.Boxd().ContainerStop(ctx, created.ID, client.ContainerStopOptions{}) // or it ends by itself
			}
		}}
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	said := restic.Complaints{OnStall: r.OnStall, GiveUp: giveUp}
	defer said.EndStall()
	var retried atomic.Pointer[string]
	if one.isBrief {
		said.MaxRetries = briefRetries
		silence := time.AfterFunc(15*time.Second, func() { r.Op.Notef("waiting for a response from the repository of %s", r.Service.Name) })
		defer silence.Stop()
	} else {
		said.OnRetry = func(cause string) {
			retried.Store(&cause)
			r.Op.Notef("restic keeps trying: %s", r.Redact(cause))
		}
	}
	defer r.watchWork(ctx, created.ID, &retried)()
	code, err := r.Op.Node.Attend(ctx, created.ID, one.Stdin, one.Stdout, &said)
	if input, hasFailed := errors.AsType[operation.InputError](err); hasFailed {
		return operation.OrCause(ctx, input.Unwrap())
	}
	if err != nil && !errors.Is(context.Cause(ctx), restic.ErrAppendOnly) {
		return operation.OrCause(ctx, fmt.Errorf("cannot run restic: %w", err))
	}
	if said.HasIgnored && one.Args[0] == "snapshots" {
		r.Op.Notef("warning: the repository of %s has a damaged snapshot, which may be newer than the others", r.Service.Name)
	}
	if isStopped {
		return said.LostPack()
	}
	return said.Explain(one.Args[0], code)
}

func (r *Repository) showProgress(line string) {
	if strings.HasPrefix(line, "[") && !strings.HasPrefix(line, "[0:00]") {
		r.Op.Notef("%s: %s", r.Service.Name, line)
	}
}

// Decode runs a command that only reads. It takes no lock, so that a dead node's lock is not in the way.
func Decode[T any](ctx context.Context, r *Repository, one Run) (value T, err error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	output := restic.Output{Verb: one.Args[0], Limit: MaxOutput, GiveUp: giveUp}
	one.Args, one.Stdout = append(one.Args, "--json", "--quiet", "--no-lock"), &output
	if err := r.Run(ctx, one); err != nil {
		return value, err
	}
	if err := json.Unmarshal(output.Content, &value); err != nil {
		return value, operation.OrCause(ctx, fmt.Errorf("cannot read the output of restic %s: %w", one.Args[0], err))
	}
	return value, nil
}

// featuresForViews returns the variables that keep a view's device number out of a snapshot. That changes from mount to
// mount, and restic would then store all directories again. It refuses a feature that it does not know, so only a known release gets it.
func featuresForViews(restic project.Image) []string {
	isOf := func(series string) bool { return strings.Contains(restic.Name, "restic/restic:"+series+".") }
	if !slices.ContainsFunc([]string{"0.18", "0.19", "0.20"}, isOf) {
		return nil
	}
	return []string{"RESTIC_FEATURES=device-id-for-hardlinks"}
}
