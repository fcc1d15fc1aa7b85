package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

// A job works on the channel of rootfs/publisher.json. All that it knows of earlier runs is in
// the repository, so it can be interrupted anywhere and run again on another host.
type job struct {
	*run
	settings publisher.Settings
	keys     keyring
	signer   release.Repository
}

func (r *run) newJob() (*job, error) {
	settings, err := readSettings()
	if err != nil {
		return nil, err
	}
	keys, err := r.takeKeys(settings.Destination)
	if err != nil {
		return nil, err
	}
	return &job{run: r, settings: settings, keys: keys, signer: release.Repository{
		Keys: release.NewKeys(filepath.Join(keys.dir, releaseKeys), keys.passphrase), Guarded: true,
		Log: func(line string) { r.terminal.Logf("%s", line) },
	}}, nil
}

// at calls use with the destination's current state.
func (j *job) at(use func(release.Summary) error) error {
	return j.signer.At(j.terminal.Context(), j.settings.Destination, func() error {
		published, err := release.Read(j.signer.Dir)
		if err != nil {
			return err
		}
		return use(published)
	})
}

func (r *run) renew() error {
	j, err := r.newJob()
	if err != nil {
		return err
	}
	if err := j.renewMetadata(release.RefreshOptions{}); err != nil {
		return err
	}
	if err := j.verifyWhole(); err != nil {
		return err
	}
	return j.at(func(published release.Summary) error {
		if isShortLived(published.Roles, time.Now()) {
			j.terminal.Logf("WARNING: the metadata expires within two days, which a daily job does not cover. 'updatectl release refresh --expires 30d' changes that.")
		}
		return checkLasts(published.Roles, time.Now())
	})
}

func isShortLived(roles []release.Role, now time.Time) bool {
	return slices.ContainsFunc(roles, func(role release.Role) bool { return role.Name == "timestamp" && role.Expires.Sub(now) < 48*time.Hour })
}

// checkLasts fails while there is still time to fetch the keys that a renewal lacks. The owner may
// have given the other roles a lifetime that is shorter than that time.
func checkLasts(roles []release.Role, now time.Time) error {
	const notice = 14 * 24 * time.Hour
	remedies := map[string]string{
		"root":    "run 'updatectl release refresh --root' with the offline keys",
		"targets": "run 'make publish', which has its key",
	}
	for _, role := range roles {
		if remedies[role.Name] != "" && role.Expires.Sub(now) < notice {
			return fmt.Errorf("cannot renew the %s metadata, which expires on %s: %s", role.Name, role.Expires.Format(time.DateOnly), remedies[role.Name])
		}
	}
	return nil
}

func (j *job) renewMetadata(o release.RefreshOptions) error {
	j.step("Renewing the metadata")
	return j.at(func(published release.Summary) error {
		if err := checkCurrent(published.Roles, time.Now(), os.Getenv("EXPIRED") == "yes"); err != nil {
			return err
		}
		err := j.signer.Refresh(o)
		if err != nil && (!j.keys.isFor(j.settings.Root) || j.keys.isRevoked(published.Roles)) {
			return fmt.Errorf("%w; $%s is another channel's, or older than a rotation: use the secret that 'make publisher' writes now", err, keysVariable)
		}
		return err
	})
}

// checkCurrent limits how far back somebody who can write to the destination can take it: a job
// has no memory of what it signed last, and would sign an old copy again.
func checkCurrent(roles []release.Role, now time.Time, allowed bool) error {
	for _, role := range roles {
		if role.Name == "timestamp" && now.After(role.Expires) && !allowed {
			return fmt.Errorf("cannot sign a repository that expired on %s, because it may be an old copy; check that it has every withdrawal, and pass EXPIRED=yes", role.Expires.Format(time.DateOnly))
		}
	}
	return nil
}

// job goes on after the failure of a platform, so that the others still get their fixes.
func (r *run) job() error {
	j, err := r.newJob()
	if err != nil {
		return err
	}
	if err := j.keys.checkPublishes(j.settings.SecureBoot); err != nil {
		return err
	}
	if err := j.restoreModules(); err != nil { // of a run that was killed
		return err
	}
	if _, err := j.commit(); err != nil {
		return err
	}
	if err := j.renewMetadata(release.RefreshOptions{Targets: true}); err != nil {
		return err
	}
	// A URL that nobody can read must not cost hours of building.
	if err := j.verifyMetadata(); err != nil {
		return err
	}
	version, err := j.versionArguments()
	if err != nil {
		return err
	}
	failures := j.publishPlatforms(version)
	for _, step := range []func() error{j.promote, j.prune, j.verifyWhole} {
		if err := j.terminal.Context().Err(); err != nil {
			return err
		}
		failures = append(failures, step())
	}
	return errors.Join(failures...)
}

// versionArguments tell each platform which version it publishes.
func (j *job) versionArguments() (args []string, err error) {
	if j.version != "" {
		return []string{"-version", j.version}, nil
	}
	treeVersion, err := readTreeVersion()
	if err != nil {
		return nil, err
	}
	err = j.at(func(published release.Summary) error {
		if err := checkNotStopped(published.Manifest, j.settings.Platforms); err != nil {
			return err
		}
		next, err := versionOfRun(published.Manifest, treeVersion)
		args = []string{"-if-changed", next}
		return err
	})
	return args, err
}

func (j *job) publishPlatforms(version []string) (failures []error) {
	if err := j.pinPackages(); err != nil {
		return []error{err}
	}
	defer func() { failures = append(failures, j.restoreModules()) }()
	fixes, shipped, err := j.findGoFixes()
	if err != nil {
		return []error{err}
	}
	for _, platform := range j.settings.Platforms {
		failures = append(failures, j.publishWithFixes(platform, version, fixes, shipped[platform]))
	}
	return slices.Concat(fixes.failures, failures, []error{j.reportVulnerabilities(fixes.vulnerabilities)})
}

// publishWithFixes falls back on the Go code of the platform's last release, so that Debian's fixes
// still ship, and no earlier fix is undone.
func (j *job) publishWithFixes(platform manifest.Platform, version []string, fixes *goFixes, shipped goUpdates) error {
	err := j.publishWith(platform, version, fixes.wanted)
	if err == nil || j.terminal.Context().Err() != nil {
		return err
	}
	last := fixes.extend(fixes.checkout, shipped.each())
	if last.equal(fixes.wanted) {
		return err
	}
	j.step("Trying %s again without the new fixes of Go code", platform)
	err = fmt.Errorf("cannot publish %s with %s; the reason is above", platform, fixes.wanted)
	return errors.Join(err, j.publishWith(platform, version, last))
}

// publishWith gives the platform a process, because a failed boot test exits.
func (j *job) publishWith(platform manifest.Platform, version []string, updates goUpdates) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := j.takeUpdates(updates); err != nil {
		return err
	}
	args := []string{"platform", "-arch", platform.Architecture(), "-flavor", platform.Flavor(), "-modules", strings.Join(updates.list(), " ")}
	cmd := j.prepareCommand(self, append(args, version...)...)
	cmd.Env = append(cmd.Env, keysVariable+"="+j.keys.secret)
	if cmd.Run() != nil {
		return fmt.Errorf("cannot publish %s; the reason is above", platform)
	}
	return nil
}

func (j *job) promote() error {
	delay, err := manifest.ParseDuration(j.settings.PromoteAfter)
	if err != nil {
		return err
	}
	var failures []error
	err = j.at(func(published release.Summary) error {
		stopped := checkNotStopped(published.Manifest, j.settings.Platforms)
		if stopped != nil && j.version != "" { // this run has published the fix
			j.terminal.Logf("When %s has proved itself on beta, run 'updatectl release promote %[1]s stable'.", j.version)
			return nil
		}
		if stopped != nil {
			return stopped
		}
		for _, platform := range j.settings.Platforms {
			p := nextPromotion(published.Manifest, platform, delay, time.Now())
			if p.version != "" {
				failures = append(failures, j.promoteOne(platform, p))
			}
		}
		return nil
	})
	return errors.Join(append(failures, err)...)
}

func (j *job) promoteOne(platform manifest.Platform, p promotion) (err error) {
	j.step("Promoting %s to stable", release.Name(platform, p.version))
	if err := j.verifyRelease(platform, p.version); err != nil {
		return err
	}
	schedule := release.Schedule{Channels: []string{stable}, AllowDropping: j.allowDropping}
	if j.settings.Waves != "" && !p.first {
		schedule.Waves, err = manifest.ParseWaves(j.settings.Waves)
		if err != nil {
			return err
		}
	}
	j.signer.Platform = platform
	defer func() { j.signer.Platform = "" }()
	return j.signer.Promote(p.version, schedule)
}

func (j *job) prune() error {
	return j.at(func(release.Summary) error {
		removed, err := j.signer.Prune(release.PruneOptions{Keep: j.settings.Keep, Awaiting: stable})
		if removed.Files > 0 || len(removed.Releases) > 0 {
			j.step("Pruned %d files, and the releases [%s]", removed.Files, strings.Join(removed.Releases, ", "))
		}
		return err
	})
}
