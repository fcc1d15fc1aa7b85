package updatectl

import (
	"context"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func (r releaseCall) add() error {
	schedule, err := r.schedule(r.flags.StringSlice("channel"))
	if err != nil {
		return err
	}
	if info, err := os.Stat(r.operands[0]); err == nil && !info.IsDir() {
		return cli.Usagef("cannot add %s: expected a slot directory, such as build/slot", r.operands[0])
	}
	ctx, stop := r.interruptible()
	defer stop()
	return r.publish(ctx, r.operands[0], release.AddOptions{Schedule: schedule, Files: r.flags.String("files"), Site: r.flags.String("site")})
}

// publish completes the options from the command line.
func (r releaseCall) publish(ctx context.Context, slotDir string, o release.AddOptions) error {
	o.Required = o.Required || r.flags.Bool("required")
	o.Deltas, o.From = r.flags.Int("deltas"), r.flags.StringSlice("from")
	r.repo.Zstd = r.flags.String("zstd")
	added, err := r.repo.Add(ctx, slotDir, o)
	if err := r.showRelease(added.Image.Version, err); err != nil {
		return err
	}
	if added.Development {
		r.printf("\nwarning: this is a development image, with console autologin and kvd open to the network\n")
	}
	if len(added.Channels) == 0 {
		r.printf("\nit is on no channel yet; next: updatectl release promote %s alpha\n", added.Image.Version)
	}
	return nil
}

// interruptible is for the verbs that must not leave gigabytes of temporary files behind.
func (r releaseCall) interruptible() (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(r.flags.Context, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal exits at once
	return ctx, stop
}

func (r releaseCall) promote() error {
	schedule, err := r.schedule(r.operands[1:])
	if err != nil {
		return err
	}
	return r.showRelease(r.operands[0], r.repo.Promote(r.operands[0], schedule))
}

func (r releaseCall) pause() error {
	return r.showRelease(r.operands[0], r.repo.Pause(r.operands[0], r.operands[1:]...))
}

func (r releaseCall) resume() error {
	return r.showRelease(r.operands[0], r.repo.Resume(r.operands[0], r.operands[1:]...))
}

func (r releaseCall) withdraw() error {
	return r.showRelease(r.operands[0], r.repo.Withdraw(r.operands[0], r.flags.String("reason")))
}

func (r releaseCall) rollback() error {
	o := release.RollbackOptions{To: r.flags.String("to"), Reason: r.flags.String("reason")}
	return r.showRelease(r.operands[0], r.repo.Rollback(r.operands[0], o))
}

func (r releaseCall) bundle() error {
	if r.operands[1] == "-" {
		return cli.Usagef("cannot write a bundle to standard output: name a file")
	}
	if _, err := os.Lstat(r.operands[1]); err == nil {
		return cli.Cannot("write", r.operands[1], os.ErrExist)
	}
	dirs, _ := keyDirs(r.flags) // a bundle needs no keys
	r.repo.Keys = &release.Keys{Dirs: dirs}
	expires, err := r.repo.Bundle(r.operands[0], r.operands[1])
	if err == nil {
		r.printf("wrote %s; nodes accept it until %s\n", r.operands[1], expires.Format(releaseTimeLayout))
	}
	return err
}

// duration returns 0 for an option that is not given.
func (r releaseCall) duration(name string) (time.Duration, error) {
	if !r.flags.IsSet(name) {
		return 0, nil
	}
	d, err := manifest.ParseDuration(r.flags.String(name))
	if err != nil || d == 0 {
		return 0, cli.Usagef("cannot read --%s %q: write a duration like 30m, 12h or 7d", name, r.flags.String(name))
	}
	return d, nil
}

func (r releaseCall) schedule(channels []string) (s release.Schedule, err error) {
	s = release.Schedule{Channels: channels, NewChannel: r.flags.Bool("new-channel"), AllowDevelopment: r.flags.Bool("allow-development")}
	s.AllowDropping = r.flags.StringSlice("allow-dropping")
	s.StartNow = r.flags.String("start") == "now"
	if r.flags.IsSet("waves") {
		if s.Waves, err = manifest.ParseWaves(r.flags.String("waves")); err != nil {
			return s, cli.ExitWith(cli.ExitUsage, err)
		}
	}
	if start := r.flags.String("start"); r.flags.IsSet("start") && !s.StartNow {
		if delay, err := manifest.ParseDuration(start); err == nil {
			s.Start = time.Now().Add(delay).Truncate(time.Second)
		} else if s.Start, err = time.Parse(time.RFC3339, strings.Replace(start, " ", "T", 1)); err != nil {
			return s, cli.Usagef("cannot read --start %q: write a time with its zone, like 2027-03-01T09:00:00Z, or a delay like 12h", start)
		}
	}
	return s, nil
}
