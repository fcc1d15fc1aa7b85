package agent

import (
	"cmp"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// An updaterState is what a node's status has of its updater. The zero value says that none runs.
type updaterState struct {
	state, pin, wait string // see registry.Status
}

// after returns the state that follows a status, without the changes that every check or download brings.
func (u updaterState) after(s control.Status) updaterState {
	next := updaterState{state: string(s.State), pin: s.Pin}
	switch {
	case s.Failed:
		next.state = "failed"
	case s.Update != nil:
		next.state += ":" + s.Update.Version
	case s.State == control.Checking:
		return u
	}
	if !s.Busy() {
		next.wait = publicWait(s)
	}
	return next
}

// publicWait does not use the updater's own reason, which may quote a hook or a setting. Every role can read the result.
func publicWait(s control.Status) string {
	byCode := map[errcode.Code]string{
		errcode.Halted:       "the rollout of that release is halted",
		errcode.AwaitsWindow: "it waits for its reboot window",
		errcode.AwaitsReboot: "it waits for an operator to reboot it",
	}
	byCause := map[string]string{
		"lock":     "it waits for the reboot lock",
		"permit":   "it waits for its permit to reboot; see 'updatectl status' on it",
		"hook":     "a reboot hook holds it up",
		"window":   "a job or a backup is still running",
		"operator": "its automatic updates are off",
		"users":    "its users have been warned of the reboot",
		"rollout":  "its channel does not offer it that release yet",
		"retry":    "it retries after an error; see 'updatectl status' on it",
		"boot":     "it has not finished its boot and its health checks",
	}
	if s.State == control.Unconfigured {
		return ""
	}
	return cmp.Or(byCode[s.ReasonCode], byCause[s.Cause])
}

// comingVersion returns that of the update in progress, or "".
func comingVersion(s control.Status) string {
	if s.Update == nil {
		return ""
	}
	return s.Update.Version
}
