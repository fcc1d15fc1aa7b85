package diagnosis

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/systemd"
	"github.com/corebox-os/corebox/pkg/update/health"
)

// A Unit holds the systemd properties of the same names.
type Unit struct {
	ID, LoadState, ActiveState, SubState, UnitFileState, Job string

	What, Where string // of a mount
	RequiredBy  []string
	Tried       bool // systemd has begun to start it in this boot
}

// Units are by name. One that is not there is neither loaded nor active.
type Units map[string]Unit

func (u Unit) active() bool { return u.ActiveState == "active" || u.ActiveState == "reloading" }

// reached says whether a target is active, or about to be.
func (u Unit) reached() bool { return u.active() || u.Job != "" }

// permitted says that the operator has not turned the unit off. sshd is the only access unit
// that 'systemctl disable' affects.
func (u Unit) permitted() bool {
	disabled := u.ID == sshd && u.UnitFileState == "disabled"
	return u.LoadState == "loaded" && !disabled
}

// MissingMounts describes each required mount that is not mounted. One that only a service
// requires counts once it has failed, because the service may be meant not to run.
func (units Units) MissingMounts() []string {
	var missing []string
	for _, name := range slices.Sorted(maps.Keys(units)) {
		u := units[name]
		if !strings.HasSuffix(name, ".mount") || u.active() || u.LoadState != "loaded" {
			continue
		}
		neededToBoot := slices.ContainsFunc(u.RequiredBy, func(by string) bool {
			return by == "local-fs.target" || by == "remote-fs.target" || by == "multi-user.target"
		})
		failsAnother := u.ActiveState == "failed" && len(u.RequiredBy) > 0
		if neededToBoot || failsAnother {
			missing = append(missing, fmt.Sprintf("%s is not mounted at %s (%s, or a line of /etc/fstab)", u.What, u.Where, name))
		}
	}
	return missing
}

// ReadUnits asks systemd for all mounts, and for the units that Diagnose looks at.
func ReadUnits(ctx context.Context) (Units, error) {
	const properties = "--property=Id,LoadState,ActiveState,SubState,UnitFileState,Job,What,Where,RequiredBy,ConditionTimestampMonotonic,InactiveExitTimestampMonotonic"
	names := append(accessUnits(), "systemd-user-sessions.service", "emergency.target", "rescue.target", "basic.target", "multi-user.target", "*.mount")
	text, err := output(ctx, "systemctl", append([]string{"show", "--all", properties}, names...)...)
	if err != nil {
		return nil, err
	}
	bootStart, err := output(ctx, "systemctl", "show", "--value", "--property=UserspaceTimestampMonotonic")
	return parseUnits(text, microseconds(bootStart)), err
}

// ReadUnmounted asks systemd for no more than MissingMounts needs.
func ReadUnmounted(ctx context.Context) (Units, error) {
	text, err := health.ShowUnits(ctx, "Id,LoadState,ActiveState,What,Where,RequiredBy", "*.mount", "inactive", "failed", "activating", "deactivating")
	return parseUnits(text, 0), err
}

func microseconds(text string) int64 {
	n, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64) // 0 means never
	return n
}

// parseUnits needs the start of this boot, because a unit's timestamps outlast a soft reboot.
func parseUnits(text string, bootStart int64) Units {
	units := Units{}
	for _, p := range systemd.Parse[map[string]string](text) {
		lastTry := max(microseconds(p["ConditionTimestampMonotonic"]), microseconds(p["InactiveExitTimestampMonotonic"]))
		units[p["Id"]] = Unit{
			ID: p["Id"], LoadState: p["LoadState"], ActiveState: p["ActiveState"], SubState: p["SubState"],
			UnitFileState: p["UnitFileState"], Job: p["Job"], What: p["What"], Where: p["Where"],
			RequiredBy: strings.Fields(p["RequiredBy"]),
			Tried:      lastTry > bootStart,
		}
	}
	return units
}
