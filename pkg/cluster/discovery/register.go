//go:build !client

package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/dirwatch"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/probe"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/model/settings"
)

// A Registration holds the settings of a service file as text. Empty ones keep their default.
type Registration struct {
	Name, Port, Protocol, Address      string
	Check, Interval, Timeout, Failures string
	Unit                               string
	Drain                              string
	PID                                int // the service ends with this process
}

func (r Registration) file() (string, error) {
	process := ""
	if r.PID != 0 {
		p, err := probe.Identify(r.PID)
		if err != nil {
			return "", err
		}
		process = p.String()
	}
	var text strings.Builder
	for _, line := range [][2]string{
		{"NAME", r.Name}, {"PORT", r.Port}, {"PROTOCOL", r.Protocol}, {"ADDRESS", r.Address}, {"CHECK", r.Check},
		{"INTERVAL", r.Interval}, {"TIMEOUT", r.Timeout}, {"FAILURES", r.Failures}, {"UNIT", r.Unit}, {"DRAIN", r.Drain}, {"PROCESS", process},
	} {
		if strings.ContainsAny(line[1], "\r\n") {
			return "", fmt.Errorf("%s contains a line break", line[0])
		}
		if line[1] != "" {
			text.WriteString(line[0] + "=" + line[1] + "\n")
		}
	}
	return text.String(), nil
}

// Register declares a service until Deregister or the next boot. It replaces an earlier
// registration of the same name, port and protocol.
func Register(root local.Root, r Registration) error {
	text, err := r.file()
	if err := cmp.Or(service.CheckName(r.Name), err); err != nil {
		return err
	}
	d, err := service.Parse(r.Name, text)
	if err != nil {
		return cmp.Or(errors.Unwrap(err), err) // without the line number
	}
	if err := os.MkdirAll(root.Path(runServicesDir), 0o755); err != nil {
		return needRoot(err)
	}
	name := fmt.Sprintf("%s.%d.%s.conf", d.Name, d.Port, d.Protocol)
	if other := filepath.Join(ServicesDir, name); exists(root.Path(other)) {
		return fmt.Errorf("%s would hide this registration", other)
	}
	if err := atomicfile.Write(filepath.Join(root.Path(runServicesDir), name), []byte(text), 0o600); err != nil {
		return needRoot(err)
	}
	if r.PID != 0 {
		_, err = removeRegistrations(root, exited) // or every restart on a new port would leave a file
	}
	return err
}

// Deregister undoes Register for a service's port, or for all its ports if that is 0.
func Deregister(root local.Root, name string, port uint16) error {
	removed, err := removeRegistrations(root, func(d service.Definition) bool {
		portMatches := port == 0 || d.Port == port
		return d.Name == name && portMatches
	})
	if err == nil && removed == 0 {
		err = fmt.Errorf("%q was not registered by 'nodectl services register' on this node; for other services, remove the file in %s or stop the container", name, ServicesDir)
	}
	return err
}

func removeRegistrations(root local.Root, match func(service.Definition) bool) (removed int, err error) {
	for _, f := range dirwatch.Files([]string{root.Path(runServicesDir)}, settings.MaxSize) {
		if errors.Is(f.Err, fs.ErrPermission) {
			return removed, needRoot(f.Err)
		}
		if d, err := service.Parse(f.ID, f.Text); err == nil && match(d) {
			if err := os.Remove(f.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return removed, needRoot(err)
			}
			removed++
		}
	}
	return removed, nil
}
