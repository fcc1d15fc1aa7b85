package plan

import (
	"time"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides how long a restore waits for its services, and what it blames if they do not work.

const (
	leastTimeForRestore = 5 * time.Minute
	longestTime         = time.Hour // that a rollout gives a node
)

// TimeForRestore returns how long some services may take to work on an amount of restored data. Such a start is slower than
// the ones that the timeout was chosen for: a database replays its log, and an application rebuilds its indexes.
func TimeForRestore(r rollout.Revision, services []project.Service, bytes int64) time.Duration {
	needed := max(r.Timeout, leastTimeForRestore)
	for _, s := range services {
		needed = max(needed, s.Healthcheck().Allowance()+r.Settle)
	}
	return min(needed+time.Duration(bytes>>30)*time.Minute, longestTime)
}

// A Culprit is the cause of a failed restore, as far as that is known.
type Culprit int

// The culprits.
const (
	Circumstances Culprit = iota // such as the network, a disk, an image or a node
	Time                         // no service has failed, and one did not work yet
	Data
)

// CulpritOf takes the code of the reason why the restored services do not work, and whether all their time has passed.
func CulpritOf(reason errcode.Code, isOverdue bool) Culprit {
	switch {
	case reason == errcode.OutOfMemory:
		return Circumstances
	case reason == errcode.Crashed: // more time does not help
		return Data
	case isOverdue:
		return Time
	case reason == errcode.Unhealthy:
		return Data
	}
	return Circumstances
}

// MoreTime continues the error of a restore whose services have not worked within some time.
func MoreTime(had time.Duration) string {
	if had >= longestTime {
		return ""
	}
	return "; if it was only slow, give it more than " + had.String() + ", such as with --timeout " + min(4*had, longestTime).String()
}
