//go:build !client

package nodectl

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/login/sshd"
	"github.com/corebox-os/corebox/pkg/node/diagnosis"
	"github.com/corebox-os/corebox/pkg/node/provision"
	updater "github.com/corebox-os/corebox/pkg/update/agent"
	"github.com/corebox-os/corebox/pkg/update/gate"
	"github.com/corebox-os/corebox/pkg/update/health"
)

// probes returns the commands of the image's health checks.
func probes() health.Builtins {
	firewall := provision.Firewall{Root: string(local.FindRoot())}
	return health.Builtins{
		"nodectl probe boxd":            checkEngine,
		"nodectl probe container-rules": func(context.Context) error { return firewall.CheckEngineRules() },
		"nodectl probe extensions":      func(context.Context) error { return updater.Extensions{Root: "/"}.Check() },
		"nodectl probe kvd":             checkRunning("kvd.service"),
		"nodectl probe mirror":          checkMirror,
		"nodectl probe mounts":          checkMounts,
		"nodectl probe network":         func(context.Context) error { return health.Connected() },
		"nodectl probe next-boot":       checkNextBoot,
		"nodectl probe ssh-keys":        checkKeyModes,
		"nodectl probe state-errors":    checkState(health.State.Damaged),
		"nodectl probe state-space":     checkState(health.State.Full),
		"nodectl probe units":           checkRunning("systemd-journald.service", "systemd-networkd.service", "sshd.service"),
		"nodectl firewall >/dev/null":   func(context.Context) error { return checkLoadedRules(firewall) },
	}
}

// checkCommand is for the files of health.d.
func checkCommand(c *cli.Call) *ucli.Command {
	commands := []*ucli.Command{{Name: "all", Action: func(ctx *ucli.Context) error { return probeAll(ctx.Context, c) }}}
	for line, probe := range probes() {
		if name, found := strings.CutPrefix(line, "nodectl probe "); found {
			commands = append(commands, &ucli.Command{Name: name, Action: func(ctx *ucli.Context) error { return probe(ctx.Context) }})
		}
	}
	return &ucli.Command{Name: "probe", Hidden: true, Subcommands: commands}
}

// probeAll prints the names of the checks that fail, for noded.
func probeAll(ctx context.Context, c *cli.Call) error {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	debug.SetGCPercent(400) // this process ends before its garbage matters
	checks, err := health.Installed(string(local.FindRoot()))
	if err != nil {
		return err
	}
	return json.NewEncoder(c.Out).Encode(probes().Failing(ctx, checks))
}

func checkState(judge func(health.State) error) func(context.Context) error {
	return func(context.Context) error {
		s, err := health.ReadState()
		if err != nil {
			return err
		}
		return judge(s)
	}
}

func checkRunning(units ...string) func(context.Context) error {
	return func(ctx context.Context) error { return gate.Running(ctx, units...) }
}

func checkMounts(ctx context.Context) error {
	units, err := diagnosis.ReadUnmounted(ctx)
	if err != nil {
		return err
	}
	mounts, err := mountinfo.Self()
	if err != nil {
		return err
	}
	fstab, err := os.ReadFile("/etc/fstab")
	if err != nil && !os.IsNotExist(err) && !os.IsPermission(err) { // one with passwords is only for root's check
		return err
	}
	node := provision.Node{Root: "/"}
	missing := slices.Concat(node.LockedVolumes(), units.MissingMounts(), diagnosis.OffDisk(mounts), diagnosis.Unmounted(string(fstab), mounts))
	if len(missing) > 0 {
		return errors.New(strings.Join(missing, "; "))
	}
	return nil
}

// checkEngine accepts a boxd that is inactive, because its socket starts it.
func checkEngine(ctx context.Context) error {
	text, err := health.ShowUnits(ctx, "ActiveState,NRestarts", "boxd.service")
	if err != nil {
		return err
	}
	properties := strings.Fields(text)
	switch {
	case slices.Contains(properties, "ActiveState=failed"):
		return errors.New("boxd.service has failed")
	case slices.Contains(properties, "ActiveState=activating") && !slices.Contains(properties, "NRestarts=0"):
		return errors.New("boxd.service keeps restarting")
	}
	return nil
}

// checkKeyModes fails for the one finding of `sshd -t` that an update can cause.
func checkKeyModes(context.Context) error {
	server := sshd.Server{Root: "/"}
	warnings, err := server.Check()
	lockout, found := errors.AsType[*sshconfig.Lockout](errors.Join(append(warnings, err)...))
	if found && errors.Is(lockout.Reason, sshconfig.ErrStrictModes) {
		return lockout
	}
	return nil
}

func checkLoadedRules(host provision.Firewall) error {
	s, err := host.Status()
	if err == nil && s.Problem != "" {
		return errors.New(s.Problem)
	}
	return err
}
