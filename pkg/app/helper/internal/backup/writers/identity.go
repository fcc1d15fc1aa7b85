package writers

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds out whose a process is.

// An identity is the ID of a process's container, or else its kind.
type identity struct {
	container string
	kind      Set
}

var containerID = regexp.MustCompile(`[0-9a-f]{64}`)

// identityOf takes the files cgroup and cmdline of a process. Both are empty if it is gone.
func identityOf(cgroups, cmdline string) identity {
	_, cgroup, isKnown := strings.Cut("\n"+cgroups, "\n0::")
	args, helper := strings.Split(cmdline, "\x00")[1:], project.HelperArgs()
	switch id := containerID.FindString(cgroup); {
	case !isKnown:
		return identity{kind: Unknown}
	case id != "":
		return identity{container: id}
	case len(args) > len(helper) && slices.Equal(args[:len(helper)], helper):
		return identity{kind: Application}
	}
	return identity{kind: Others}
}

// identities remembers processes for a time in which no PID is used again.
type identities struct {
	byPID map[int32]identity
	since time.Time
}

func (all *identities) of(pid int32) identity {
	if pid == 0 { // it is outside the node's PID namespace
		return identity{kind: Others}
	}
	if time.Since(all.since) > time.Second {
		all.byPID, all.since = map[int32]identity{}, time.Now()
	}
	found, isKnown := all.byPID[pid]
	if !isKnown {
		cgroups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))  // the process may be gone
		cmdline, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // likewise
		found = identityOf(string(cgroups), string(cmdline))
		all.byPID[pid] = found
	}
	return found
}
