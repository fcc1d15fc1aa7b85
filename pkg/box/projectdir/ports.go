package projectdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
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
	return atomicfile.Update(l.Path(unusedPortsFile), []byte(strings.Join(names, "\n")), 0o600)
}

// workedPortsDir has an empty file for each port that HasWorked.
const workedPortsDir = "worked-ports"

func (l Local) workedPort(service string, target uint16) string {
	return l.Path(workedPortsDir, fmt.Sprint(filepath.Base(service), ":", target))
}

// HasWorked reports whether a TCP port in a service's containers has ever accepted a connection on this node.
func (l Local) HasWorked(service string, target uint16) bool {
	_, err := os.Stat(l.workedPort(service, target))
	return err == nil
}

// NoteWorked makes HasWorked true for good. It does nothing for a group that the node does not have.
func (l Local) NoteWorked(service string, target uint16) error {
	if l.HasWorked(service, target) {
		return nil
	}
	err := os.Mkdir(l.Path(workedPortsDir), 0o700)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return os.WriteFile(l.workedPort(service, target), nil, 0o600)
}
