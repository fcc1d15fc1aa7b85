package gate

import (
	"os"
	"path/filepath"
	"time"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

const progressFile = "/run/corebox/trial-progress"

// Progress is what the gate tells the updater while a new version is on trial.
type Progress struct {
	Reason   string    `json:"reason"`   // why the version has not passed yet
	Deadline time.Time `json:"deadline"` // when the node falls back if that does not change
}

// ReadProgress reports false unless the gate of the host below root is waiting, or has given up.
func ReadProgress(root string) (p Progress, found bool) {
	err := jsonfile.Read(filepath.Join(root, progressFile), &p)
	return p, err == nil
}

// reportProgress ignores failures, which must not decide a trial.
func (n Node) reportProgress(t expectation, v verdict, wait patience) {
	if !t.newVersion {
		return
	}
	if v.passed() {
		_ = os.Remove(n.path(progressFile))
		return
	}
	if v.settling {
		v.Reason = "waiting for its services to run for " + settle.String()
	}
	deadline := wait.deadline
	if v.Outage || wait.extended {
		deadline = wait.outageDeadline
	}
	p := Progress{Reason: v.Reason, Deadline: time.Now().Add(deadline - n.uptime()).Round(time.Second)}
	_ = jsonfile.Write(n.path(progressFile), p, 0o644)
}
