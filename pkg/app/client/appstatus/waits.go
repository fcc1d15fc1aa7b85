package appstatus

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A problem that lasts is named after firstReminder, and again after each nextReminder.
const (
	firstReminder = 5 * time.Second
	nextReminder  = time.Minute
)

// waits has the present problem of each NODE/SERVICE.
type waits map[string]wait

type wait struct {
	problem string
	due     time.Time
}

func (w waits) isDue(subject string, v project.Vitals, now time.Time) bool {
	if w[subject].problem != v.Problem {
		w[subject] = wait{v.Problem, now.Add(firstReminder)}
	}
	hasBegun := v.Running > 0 || v.Restarts > 0 // otherwise it waits for another service
	if v.Problem == "" || v.IsWaiting() || !hasBegun || now.Before(w[subject].due) {
		return false
	}
	w[subject] = wait{v.Problem, now.Add(nextReminder)}
	return true
}

// describeWait says how to give up if a site may be down meanwhile. A rollback brings no replaced data back.
func (f facts) describeWait(v project.Vitals, words advice.Words, replacesData bool) string {
	if slices.Contains(f.Goal().Stopped, v.Service) {
		return "is still stopping"
	}
	text := "still " + v.Problem
	if state, isState := strings.CutPrefix(v.Problem, "is "); isState {
		text = "is still " + state
	}
	canGoBack := !replacesData && f.Goal().Number != f.Stable.Number && len(f.Stable.Services) > 0
	if canGoBack && slices.ContainsFunc(f.Goal().Routes, func(route project.Route) bool { return route.Service == v.Service }) {
		return text + "; to give up, press Ctrl-C and run " + words.Quote("rollback", f.Name, strconv.Itoa(f.Stable.Number))
	}
	return text
}
