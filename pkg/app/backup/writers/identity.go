package writers

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/node/helpercall"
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
	args, helper := strings.Split(cmdline, "\x00")[1:], helpercall.HelperArgs()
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
	mu     sync.Mutex
	byPID  map[int32]sighting
	pruned time.Time
}

type sighting struct {
	identity
	at time.Time
}

const (
	// freshFor is how long a process is not looked at again.
	freshFor = time.Second
	// rememberedFor is how long the events of a process that has exited may be waiting.
	rememberedFor = 30 * time.Second
)

func (all *identities) of(pid int32) identity {
	if pid == 0 { // it is outside the node's PID namespace
		return identity{kind: Others}
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if time.Since(all.pruned) > freshFor {
		maps.DeleteFunc(all.byPID, func(_ int32, s sighting) bool { return time.Since(s.at) > rememberedFor })
		all.pruned = time.Now()
	}
	last, isKnown := all.byPID[pid]
	if isKnown && time.Since(last.at) < freshFor {
		return last.identity
	}
	cgroups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))  // the process may be gone
	cmdline, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // likewise
	if isKnown && len(cmdline) == 0 {
		return last.identity
	}
	found := identityOf(string(cgroups), string(cmdline))
	all.byPID[pid] = sighting{found, time.Now()}
	return found
}
