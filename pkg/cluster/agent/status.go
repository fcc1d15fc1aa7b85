package agent

import (
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/clock"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/health"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/version"
)

// osVersion returns the version of the image, which may differ from the binary's.
func osVersion(root local.Root) string {
	text, _ := os.ReadFile(root.Path("/usr/lib/os-release")) // there is a fallback
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "VERSION_ID="); ok {
			return strings.Trim(value, `"'`)
		}
	}
	return version.Version
}

// The health checks start processes, so they run seldom while they pass.
const healthyInterval, unhealthyInterval = time.Minute, 10 * time.Second

// runHealth reports the checks of `nodectl health` that fail.
func runHealth(ctx context.Context, env *Env) error {
	var dirs []string
	for _, dir := range health.Dirs {
		dirs = append(dirs, env.Root.Path(dir))
	}
	if _, err := env.Session(ctx); err != nil { // until then nobody sees the result, and kvd may be starting
		return err
	}
	for {
		checks, err := health.Load(dirs)
		if err != nil {
			return err
		}
		var names []string
		for _, failure := range health.Run(ctx, checks) {
			names = append(names, failure.Check.Name)
		}
		interval := healthyInterval
		if len(names) > 0 {
			err, interval = errors.New(strings.Join(names, ", ")), unhealthyInterval
		}
		env.Report("failed health checks", err)
		if !clock.Sleep(ctx, interval) {
			return nil
		}
	}
}

// runUpdates follows updated's state, without the changes that every check or download brings.
func runUpdates(ctx context.Context, env *Env) error {
	for {
		_ = control.Client{Socket: env.Root.Path(control.Socket)}.Watch(ctx, func(s control.Status) bool {
			switch {
			case s.Failed:
				env.update.set("failed")
			case s.Update != nil:
				env.update.set(string(s.State) + ":" + s.Update.Version)
			case s.State != control.Checking:
				env.update.set(string(s.State))
			}
			return true
		}) // updated may be off
		env.update.set("")
		if !clock.Sleep(ctx, 5*time.Second) {
			return nil
		}
	}
}
