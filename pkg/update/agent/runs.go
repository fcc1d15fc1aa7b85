package agent

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/update/internal/plan"
)

// noteBusy returns plan.Facts.BusySince.
func (a *agent) noteBusy(f plan.Facts) time.Time {
	switch {
	case f.Task == "" || f.Phase < plan.Staged:
		a.busySince = time.Time{}
	case a.busySince.IsZero():
		a.busySince = f.Now
	}
	return a.busySince
}

// runningTask returns the unit of an application's scheduled job or backup that runs now, or "". Such a unit is named
// KIND-APPLICATION.SERVICE.service. Its cgroup is read instead of asking systemd, which would start a process at each step.
func (a *agent) runningTask() string {
	for _, kind := range []string{"backup", "job"} {
		groups, _ := filepath.Glob(a.hostPath("sys/fs/cgroup/system.slice/" + kind + "-*.*.service")) // the pattern is valid
		for _, group := range groups {
			events, _ := os.ReadFile(filepath.Join(group, "cgroup.events")) // it may just have ended
			if strings.Contains(string(events), "populated 1") {
				return filepath.Base(group)
			}
		}
	}
	return ""
}
