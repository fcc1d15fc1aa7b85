package main

import (
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

// checkServed reads the public URL once, as a node does, and compares it with the destination.
func (r *run) checkServed(settings publisher.Settings) error {
	ctx, source := r.terminal.Context(), release.Repository{}
	return source.At(ctx, settings.Destination, func() error { return source.CheckCurrent(ctx, settings.URL, settings.Root) })
}

// verify waits until the public URL is current, and then calls check, unless that is nil.
func (j *job) verify(what string, check func() error) error {
	err := j.awaitServed()
	if err == nil && check != nil {
		err = check()
	}
	if err != nil {
		return fmt.Errorf("cannot verify %s: %w", j.settings.URL, err)
	}
	j.terminal.Logf("%s serves the %s that was uploaded.", j.settings.URL, what)
	return nil
}

func (j *job) awaitServed() error {
	began := time.Now()
	for {
		err := j.checkServed(j.settings)
		if err == nil {
			return nil
		}
		if time.Since(began) >= j.servingDelay {
			return fmt.Errorf("%w\nif the destination itself has lost a file, run 'updatectl release repair'", err)
		}
		j.terminal.Logf("waiting for %s: %v", j.settings.URL, err)
		select {
		case <-j.terminal.Context().Done():
			return j.terminal.Context().Err()
		case <-time.After(time.Second + time.Since(began)/4):
		}
	}
}

func (j *job) verifyMetadata() error { return j.verify("metadata", nil) }

func (j *job) verifyWhole() error {
	return j.verify("metadata", func() error {
		if err := release.CheckWhole(j.terminal.Context(), j.settings.URL, j.settings.Root); err != nil {
			return fmt.Errorf("%w\nif the destination has lost these too, run 'updatectl release repair'", err)
		}
		return nil
	})
}

func (j *job) verifyRelease(platform manifest.Platform, version string) error {
	return j.verify("release", func() error {
		_, err := release.Verify(j.terminal.Context(), j.settings.URL, release.VerifyOptions{Root: j.settings.Root, Platform: platform, Version: version})
		return err
	})
}
