package agent

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// download writes the idle slot from the cheapest payload that has not been given up.
func (a *agent) download(ctx context.Context) error {
	u := a.record.Update
	if u.offline() { // waiting does not repair a local file
		err := a.installBundle(ctx)
		if err != nil && ctx.Err() == nil {
			err = errors.Join(err, a.cancel(err.Error()))
		}
		return err
	}
	release := a.offer().Release
	if release.Image != u.Image {
		return a.cancel("the repository now has other contents under this version")
	}
	p, ok := plan.Cheapest(release, a.slots.Running.RootHash, u.Skip)
	if !ok {
		return fmt.Errorf("cannot download %s: it has no payload for this node", u.Image.Version)
	}
	before := u.Checkpoint
	err := a.install(ctx, a.source.repository, p)
	if err == nil && u.Reported {
		a.checks.next, a.source.declined = time.Time{}, nil // the reboot needs a new grant
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	a.checks.next = time.Time{} // an outage shows there, and then costs no strikes
	corrupt := errors.Is(err, payload.ErrCorrupt)
	a.strike(corrupt, u.Checkpoint != before)
	mirrors := len(a.config.Repositories)
	corruptEverywhere := corrupt && u.Strikes >= mirrors
	persistent := u.Strikes >= mirrors+2
	isDelta := p.From != ""
	full, _ := release.Payload("")
	// While a repository is being copied, all payloads may be missing for a time.
	hopeless := corruptEverywhere
	if !hopeless && persistent && isDelta {
		hopeless = a.arrives(ctx, full)
	}
	if isDelta && hopeless {
		u.Skip, u.Strikes = append(u.Skip, p.Path), 0
		a.note("warning", "falling back to the full payload: "+err.Error())
		return a.save()
	}
	err = fmt.Errorf("cannot install %s: %w", u.Image.Version, err)
	if persistent && !u.Reported {
		u.Reported = true
		a.tell(omaha.Cancelled, err.Error()) // a mirror's fault must not count against the release
		a.stopAsking()
	}
	return errors.Join(err, a.save())
}

// strike counts a failed download, unless it made progress.
func (a *agent) strike(corrupt, progressed bool) {
	u := a.record.Update
	switch {
	case corrupt:
		u.Checkpoint = payload.Checkpoint{}
		a.source.repository.NextMirror()
		u.Strikes++
	case progressed:
		u.Strikes, a.steps.failures = 0, 0
	default:
		u.Strikes++
	}
}

// arrives says whether some mirror has a payload.
func (a *agent) arrives(ctx context.Context, p manifest.Payload) bool {
	r, err := a.source.repository.Open(ctx, p, 0)
	if err != nil {
		return false
	}
	_ = r.Close() // nothing was read
	return true
}

func (a *agent) installBundle(ctx context.Context) (err error) {
	u := a.record.Update
	if u.Rollback {
		return fmt.Errorf("cannot roll back: the other slot no longer holds %s", u.Image.Version)
	}
	bundle, err := a.openBundle(u)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bundle.Close()) }()
	m, err := bundle.Manifest(ctx)
	if err != nil {
		return err
	}
	release, _ := a.ownView(m).Find(u.Image.Version)
	p, ok := plan.Cheapest(release, a.slots.Running.RootHash, nil)
	if !ok || release.Image != u.Image {
		return fmt.Errorf("cannot install %s: the file has changed", u.Bundle)
	}
	// A damaged file must not cost the node its rollback target.
	r, err := bundle.Open(ctx, p, 0)
	if err != nil {
		return err
	}
	err = verify(r, p.Info.SHA256)
	_ = r.Close() // it was only read
	if err != nil {
		return fmt.Errorf("cannot install %s: %w", u.Bundle, err)
	}
	err = a.install(ctx, bundle, p)
	if err != nil && p.From != "" {
		return fmt.Errorf("%w: %w", control.ErrDelta, err)
	}
	return err
}

func verify(r io.Reader, want string) error {
	sum := sha256.New()
	if _, err := io.Copy(sum, r); err != nil {
		return err
	}
	if hex.EncodeToString(sum.Sum(nil)) != want {
		return errors.New("its contents do not match the signed hash")
	}
	return nil
}

func (a *agent) install(ctx context.Context, from *tufclient.Client, p manifest.Payload) (err error) {
	u := a.record.Update
	u.Delta, u.Size = p.From != "", p.Info.Size
	a.publish(plan.Step{Action: plan.Download})
	uki, err := os.OpenFile(a.path(ukiFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, uki.Close()) }()
	loader, err := os.OpenFile(a.path(loaderFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, loader.Close()) }()

	job := payload.Job{
		Info: p.Info, Want: u.Image, UKI: uki, Loader: loader, Resume: u.Checkpoint, Progress: a.board.progress,
		Open: func(ctx context.Context, offset int64) (io.ReadCloser, error) { return from.Open(ctx, p, offset) },
		Save: func(c payload.Checkpoint) error {
			u.Checkpoint = c
			return a.save()
		},
	}
	job.Root, job.Verity = idleSlot(a.disk, bootdisk.Sizes{Root: u.Image.Root.Size, Verity: u.Image.Verity.Size, UKI: u.Image.UKI.Size})
	kind := "full payload"
	if u.Delta {
		kind = "delta"
		job.OldRoot, job.OldUKI, err = a.disk.Source()
		if err != nil {
			return err
		}
	}
	if err := payload.Apply(ctx, job); err != nil {
		return err
	}
	if err := a.disk.Stage(u.Image.Version, u.Image.RootHash, io.NewSectionReader(uki, 0, u.Image.UKI.Size)); err != nil {
		return err
	}
	u.Staged, u.Checkpoint = true, payload.Checkpoint{}
	a.note("staged", fmt.Sprintf("slot %s, from a %s of %sB", a.slots.Other.Name, kind, size.HumanSI(uint64(u.Size))))
	a.tell(omaha.DownloadFinished, "")
	a.tell(omaha.Installed, "")
	if err := a.save(); err != nil {
		return err
	}
	return os.Remove(uki.Name())
}

// updateLoader installs the bootloader of a version that has proved itself.
func (a *agent) updateLoader(u *update) error {
	want := u.Image.Loader
	if want.Size == 0 {
		return nil
	}
	loader, err := os.ReadFile(a.path(loaderFile))
	if err != nil {
		return err
	}
	loader = loader[:min(int64(len(loader)), want.Size)]
	if err := verify(bytes.NewReader(loader), want.SHA256); err != nil {
		return err
	}
	return a.disk.UpdateLoader(loader)
}
