package gate

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

const multiUser = "multi-user.target"

// core are the units that no release may lose.
func core() []string {
	return []string{multiUser, "systemd-journald.service", "systemd-networkd.service", "sshd.service", "kvd.service", "boxd.service", "updated.service"}
}

func isCore(name string) bool { return slices.Contains(core(), name) }

// A unit is the properties that `systemctl show` prints.
type unit map[string]string

// time returns a timestamp, such as ActiveEnter, as the time since boot; 0 for never.
func (u unit) time(event string) time.Duration {
	micros, _ := strconv.ParseInt(u[event+"TimestampMonotonic"], 10, 64)
	return time.Duration(micros) * time.Microsecond
}

// names returns the units in some properties. systemctl quotes those with a backslash.
func (u unit) names(properties ...string) (names []string) {
	for _, property := range properties {
		names = append(names, strings.Fields(u[property])...)
	}
	for i, name := range names {
		unquoted, err := strconv.Unquote(name)
		if err == nil {
			names[i] = unquoted
		}
	}
	return names
}

func (u unit) isService() bool { return strings.HasSuffix(u["Id"], ".service") }
func (u unit) fromImage() bool { return strings.HasPrefix(u["FragmentPath"], "/usr/lib/") }
func (u unit) active() bool    { return u["ActiveState"] == "active" || u["ActiveState"] == "reloading" }

func (u unit) state() string {
	if u["LoadState"] == "not-found" {
		return "not found"
	}
	return strings.Join(slices.Compact([]string{u["ActiveState"], u["SubState"]}), ", ")
}

// skipped says whether a condition kept the unit from starting.
func (u unit) skipped() bool {
	failedCondition := u["ConditionResult"] == "no" && u.time("Condition") != 0
	heldBack := failedCondition || u["Result"] == "exec-condition"
	return !u.active() && heldBack
}

// finished says whether the unit ran in this boot and ended well.
func (u unit) finished() bool {
	canFinish := u.isService() || strings.HasSuffix(u["Id"], ".timer")
	ran := u.time("InactiveEnter") != 0
	return canFinish && ran && u["ActiveState"] == "inactive" && u["Result"] == "success"
}

// finishedByItself tells a job that is done from a service that somebody stopped.
func (u unit) finishedByItself() bool {
	if !u.finished() || u["RemainAfterExit"] == "yes" {
		return false
	}
	exited := u["ExecMainCode"] == "1" // and was not killed
	brief := u.time("InactiveEnter")-u.time("ActiveEnter") < steady
	ranToItsEnd := exited && brief
	return u["Type"] == "oneshot" || ranToItsEnd
}

// stoppedOnRequest says whether a service has ended well in this boot, in a way that it does not by itself.
func (u unit) stoppedOnRequest() bool {
	wasKilled := u["ExecMainCode"] == "2"
	wouldStay := u["Restart"] == "always" || u["RemainAfterExit"] == "yes"
	return u.finished() && (wasKilled || wouldStay)
}

// volatile says whether the unit, or the link that enables it, is gone after a reboot.
func (u unit) volatile() bool {
	file := u["FragmentPath"]
	inRun := strings.HasPrefix(file, "/run/") && !strings.HasPrefix(file, "/run/systemd/generator")
	return inRun || u["UnitFileState"] == "enabled-runtime"
}

// off says whether the unit is not meant to run at boot.
func (u unit) off() bool {
	wanted := u["WantedBy"]+u["RequiredBy"] != "" || u["Id"] == "boxd.service" // by its socket
	return u["LoadState"] == "masked" || u["LoadState"] == "not-found" || u.skipped() || !wanted
}

// maskedByOperator excludes a mask that came with the image.
func (u unit) maskedByOperator() bool {
	return u["LoadState"] == "masked" && !strings.HasPrefix(u["FragmentPath"], "/usr/")
}

// asRunning judges a unit that has to be active, at a time since boot.
func (u unit) asRunning(now time.Duration) result {
	var r result
	if !u.active() {
		r.problem = u.state()
	}
	age := now - u.time("ActiveEnter")
	restarted := u["NRestarts"] != "" && u["NRestarts"] != "0"
	r.flapping = restarted && age < steady
	r.young = u.isService() && age < settle
	return r
}

// asDone judges a unit that has to be active or to have finished.
func (u unit) asDone(finished bool) result {
	if u.active() || finished {
		return result{}
	}
	return result{problem: u.state()}
}

// asSystem judges a unit of the image. A release may drop or rearrange those, but not break them.
func (u unit) asSystem(now time.Duration) result {
	if u["ActiveState"] == "failed" || u["SubState"] == "auto-restart" {
		return result{problem: u.state()}
	}
	running := u.asRunning(now)
	return result{young: running.young && running.flapping}
}

// before returns the entries of a unit that the next boot will start, for a baseline.
func (u unit) before(now time.Duration) survey {
	name, running := u["Id"], u.asRunning(now)
	switch {
	case isCore(name):
		running.exempt = u.off() && name != multiUser
		isRestingUpdater := name == "updated.service" && u.finished() && !u.off()
		if isRestingUpdater {
			running.problem = ""
		}
		return survey{unitPrefix + name: running}
	case u["LoadState"] != "loaded", u["FragmentPath"] == "": // such as a device, or a mount made by hand
		return nil
	case u.fromImage() && strings.HasSuffix(name, ".target"): // it cannot fail
		return nil
	case u.fromImage():
		r := u.asDone(u.finished())
		r.flapping = running.flapping
		return survey{systemPrefix + name: r}
	case u.isService() && u["SubState"] == "running":
		return survey{unitPrefix + name: running}
	case u.isService():
		// It may have been stopped by a hook: Baseline.Restore needs to find it under either name.
		return survey{bootPrefix + name: u.asDone(u.finishedByItself()), unitPrefix + name: {problem: u.state()}}
	}
	return survey{bootPrefix + name: u.asDone(false)}
}

// after judges a unit under the new version, by the rule of the baseline's prefix. lacksFile
// says that one of its conditions needs a file of the image or the kernel that is not there.
func (t expectation) after(prefix string, u unit, now time.Duration, lacksFile bool) result {
	name := u["Id"]
	var r result
	switch prefix {
	case unitPrefix:
		r = u.asRunning(now)
	case bootPrefix:
		r = u.asDone(u.finished())
	case systemPrefix:
		r = u.asSystem(now)
	}
	r.required = name == multiUser
	waitsForGate := t.afterGate[name] != nil
	switch {
	case r.required:
		r.exempt = waitsForGate
	case !t.Works[prefix+name]:
		r.exempt = u.off()
	case isCore(name):
		r.exempt = u.maskedByOperator()
	default:
		// A unit that runs once leaves a stamp for its own condition.
		ranOnce := u.skipped() && !lacksFile
		// It stays failed if the network comes late. The addresses and routes are judged instead.
		gaveUpWaiting := name == "systemd-networkd-wait-online.service" && u["Result"] == "exit-code"
		r.exempt = u.maskedByOperator() || u.stoppedOnRequest() || waitsForGate || ranOnce || gaveUpWaiting
	}
	return r
}
