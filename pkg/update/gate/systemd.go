package gate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/systemd"
)

func systemctl(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	output, err := exec.CommandContext(ctx, "systemctl", args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, strings.TrimSpace(string(exit.Stderr)))
	}
	if err != nil {
		return "", fmt.Errorf("cannot run systemctl %s: %w", args[0], err)
	}
	return string(output), nil
}

const unitProperties = "Id,LoadState,ActiveState,SubState,Result,UnitFileState,FragmentPath,SourcePath,DropInPaths," +
	"Wants,Requires,BindsTo,Upholds,Triggers,Before,WantedBy,RequiredBy," +
	"Type,Restart,RemainAfterExit,ExecStart,ExecStartPost,ExecMainCode,NRestarts,ConditionResult," +
	"ConditionTimestampMonotonic,ActiveEnterTimestampMonotonic,InactiveEnterTimestampMonotonic"

func (n Node) show(ctx context.Context, names ...string) ([]unit, error) {
	output, err := n.systemctl(ctx, append([]string{"show", "--property=" + unitProperties, "--"}, names...)...)
	return systemd.Parse[unit](output), err
}

// Running returns an error for each of the units that should run and does not. A unit that
// is masked or disabled is no failure.
func Running(ctx context.Context, names ...string) error {
	const properties = "Id,LoadState,ActiveState,SubState,Result,WantedBy,RequiredBy,ConditionResult,ConditionTimestampMonotonic"
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	output, err := systemd.Show(ctx, os.Getenv("COREBOX_ROOT"), systemd.Query{Properties: properties, Units: names})
	if err != nil {
		return err
	}
	for _, u := range systemd.Parse[unit](output) {
		if !u.active() && !u.off() {
			err = errors.Join(err, fmt.Errorf("%s is %s", u["Id"], u.state()))
		}
	}
	return err
}

// Off says whether a unit is known to be masked or disabled, and not running.
func Off(ctx context.Context, name string) bool {
	units, err := At("/").show(ctx, name)
	return err == nil && len(units) > 0 && units[0].off() && units[0]["ActiveState"] != "active"
}

// Booting says whether the health gate of this boot has yet to finish.
func Booting(ctx context.Context) bool {
	if At("/").exists(blessedFile) {
		return false
	}
	jobs, err := systemctl(ctx, "list-jobs", "--no-legend", "corebox-health.service")
	return err == nil && strings.Contains(jobs, "corebox-health.service")
}

// stuck names the units that systemd is waiting for.
func (n Node) stuck(ctx context.Context) string {
	jobs, _ := n.systemctl(ctx, "list-jobs", "--no-legend", "--full") // it only adds detail
	var names []string
	for line := range strings.Lines(jobs) {
		job := strings.Fields(line)
		if len(job) != 4 {
			continue
		}
		name, state := job[1], job[3]
		if state == "running" && name != "corebox-health.service" {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; still starting: " + strings.Join(names, ", ")
}

// Reboot asks systemd for an orderly reboot.
func Reboot(ctx context.Context) error {
	_, err := systemctl(ctx, "start", "--no-block", "--job-mode=replace-irreversibly", "reboot.target")
	return err
}
