package appstatus

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// CheckServing fails if one of the named services, or of all, runs but does not work. It is for the end of a command
// that has taken some time, and that has judged what does not run. isNew says that the service has started meanwhile.
func (a Application) CheckServing(names []string, elapsed time.Duration) (isNew bool, err error) {
	if a.State == deploying { // that rollout has its own verdict
		return false, nil
	}
	for _, s := range a.Services {
		isChosen := len(names) == 0 || slices.Contains(names, s.Name)
		if !isChosen || s.IsIdle() {
			continue
		}
		for _, i := range s.Instances {
			if i.Vitals == nil || i.Running == 0 {
				continue
			}
			isNew = i.Uptime < elapsed
			isClosed := !isNew && strings.HasPrefix(i.cause, failsCheck) // else the store may mean its predecessor
			if i.Problem != "" || isClosed {
				return isNew, fmt.Errorf("service %s on %s %s; try 'appctl restart -p %s %[1]s'", s.Name, i.Node, i.cause+a.pointToCause(s.Name, i.cause), a.Name)
			}
		}
	}
	return false, nil
}
