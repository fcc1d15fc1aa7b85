package bus

import (
	"slices"
	"strings"

	"github.com/godbus/dbus/v5"
)

// Anybody may be a reader, so readers get less of the bus's memory.
const (
	maxReaderConnections = 32 // of one user
	maxReaderMessage     = 64 << 10
	maxReaderQueue       = 4 << 20
	maxReaderMatches     = 128
)

// limits are what one connection may use.
type limits struct{ connections, message, queue, matches int }

func (a Access) limits() limits {
	if a.Reader {
		return limits{maxReaderConnections, maxReaderMessage, maxReaderQueue, maxReaderMatches}
	}
	return limits{maxConnections, maxMessage, maxQueuedBytes, maxMatches}
}

// mayCall lets a reader ask systemd and its services about their state, and nothing else.
func (a Access) mayCall(callee []string, m *message) bool {
	if !a.Reader {
		return true
	}
	isSystemd := slices.Contains(callee, systemdName)
	if !isSystemd && !slices.Contains(callee, networkName) && !slices.Contains(callee, timesyncName) {
		return false
	}
	const manager = `GetDefaultTarget GetJob GetUnit GetUnitByControlGroup GetUnitByInvocationID GetUnitByPID GetUnitFileLinks
		GetUnitFileState GetUnitProcesses ListJobs ListUnitFiles ListUnitFilesByPatterns ListUnits ListUnitsByNames
		ListUnitsByPatterns ListUnitsFiltered LoadUnit Subscribe Unsubscribe`
	switch method := m.field(dbus.FieldMember); m.field(dbus.FieldInterface) {
	case driverName + ".Properties":
		return method == "Get" || method == "GetAll"
	case driverName + ".Introspectable", driverName + ".Peer":
		return true
	case systemdName + ".Manager":
		return isSystemd && slices.Contains(strings.Fields(manager), method)
	}
	return false
}

// namesOf returns the well-known names that a connection owns.
func (b *Bus) namesOf(p *peer) (names []string) {
	for name, queue := range b.claims {
		if len(queue) > 0 && queue[0].peer == p {
			names = append(names, name)
		}
	}
	return names
}
