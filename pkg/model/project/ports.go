package project

import (
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// unusedPortsFile has a line for each of UnusedPorts.
const unusedPortsFile = "unused-ports"

// UnusedPorts returns the names under which discovery knows the published ports that have had no listener since they were deployed.
func (l Local) UnusedPorts() []string {
	text, _ := os.ReadFile(l.Path(unusedPortsFile)) // without it, every port needs a listener
	return strings.Fields(string(text))
}

// SetUnusedPorts writes nothing if nothing changes.
func (l Local) SetUnusedPorts(names []string) error {
	if slices.Equal(names, l.UnusedPorts()) {
		return nil
	}
	return atomicfile.Write(l.Path(unusedPortsFile), []byte(strings.Join(names, "\n")), 0o600)
}
