package provision

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/change"
)

func TestGeneratedUnitsAreThoseOfQuadletFiles(t *testing.T) {
	file := func(name, text string) change.Change {
		return change.Change{Path: name, New: change.NewFile(0o644, text)}
	}
	require.ElementsMatch(t, []string{"agent.service", "other.service", "worker@*.service"}, GeneratedUnits([]change.Change{
		file("/etc/containers/systemd/agent.container", "[Container]\nImage=agent"),
		file("/etc/containers/systemd/named.container", "[Container]\nImage=agent\nServiceName=other"),
		file("/etc/containers/systemd/worker@.container", "[Container]\nImage=agent"),
		file("/etc/systemd/system/plain.service", "[Service]\nExecStart=/bin/true"),
	}))
}
