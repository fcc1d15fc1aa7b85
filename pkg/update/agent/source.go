package agent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// A source is the repository of the current configuration, as of the last good check.
type source struct {
	http       *http.Client
	root       []byte
	repository *tufclient.Client
	manifest   manifest.Manifest
	checkedAt  time.Time

	// The Omaha server's decision, and the node's if it refused that.
	granted, held string
	declined      *decline
}

func (a *agent) checked() bool { return !a.source.checkedAt.IsZero() && a.checks.err == nil }

func (a *agent) check(ctx context.Context) error {
	err := a.fetchManifest(ctx)
	if err == nil {
		err = a.askOmaha(ctx)
	} else {
		_ = a.pingOmaha(ctx) // it would count a silent node as lost; the repository's error matters more
	}
	if err != nil && ctx.Err() != nil {
		return err
	}
	a.checks.done(err, a.config.Interval)
	if err != nil {
		return err
	}
	a.source.checkedAt = time.Now()
	a.checks.next = time.Now().Add(plan.Backoff(0, a.config.Interval, rand.Float64()))
	a.countdown.Rechecked = a.countdown.Prepared
	return nil
}

func (a *agent) openRepository() error {
	root, err := os.ReadFile(a.config.TrustedRoot)
	if err != nil {
		return fmt.Errorf("cannot read the trusted root: %w", err)
	}
	if a.source.repository == nil || !bytes.Equal(root, a.source.root) {
		a.source.root = root
		a.source.repository, err = tufclient.New(tufclient.Config{
			URLs: a.config.Repositories, Root: root, Dir: a.path(metadataDir), HTTP: a.client(), RateLimit: a.config.RateLimit,
		})
		if err != nil {
			return fmt.Errorf("%s: %w", a.config.TrustedRoot, err)
		}
	}
	return nil
}

func (a *agent) fetchManifest(ctx context.Context) error {
	if err := a.openRepository(); err != nil {
		return err
	}
	m, err := a.source.repository.Manifest(ctx)
	if err == nil {
		a.source.manifest = a.ownView(m)
	}
	return err
}

func (a *agent) openBundle(u *update) (*tufclient.Client, error) {
	file := cmp.Or(u.Root, a.config.TrustedRoot)
	if file == "" {
		return nil, errors.New("cannot verify the bundle: pass the repository's root.json with --root, or install it as /etc/corebox/update-root.json")
	}
	root, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read the trusted root: %w", err)
	}
	return tufclient.OpenBundle(u.Bundle, tufclient.Config{Root: root, Dir: a.path(metadataDir), DeltaFrom: a.slots.Running.RootHash})
}

func (a *agent) policy() plan.Policy {
	return plan.Policy{
		Running: a.slots.Running.Version, Channel: a.config.Channel, Rejected: a.rejected(), Now: time.Now(),
		Position: func(version string) float64 {
			if a.config.Position >= 0 {
				return a.config.Position
			}
			return plan.Position(a.Host.MachineID, version)
		},
	}
}

func (a *agent) orders() plan.Orders {
	o := plan.Orders{
		Pin: a.config.Pin, Failed: a.record.Rejected,
		Omaha: a.config.OmahaURL != "", Granted: a.source.granted, Held: a.source.held,
	}
	if u := a.record.Update; u != nil {
		o.InProgress, o.Requested = u.Image.Version, u.Requested
	}
	return o
}

func (a *agent) offer() plan.Offer { return plan.Decide(a.source.manifest, a.policy(), a.orders()) }
