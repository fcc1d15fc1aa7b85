package provision

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// Replace gives some groups their next configs in one step, as a node's turn does, and returns what that changes.
// The name of a document is its group.
func (m *Model) Replace(documents []Document, report *document.Report) []change.Change {
	var step plan.Overlay
	for _, d := range documents { // a setting may move between the groups
		step.Add(m.Put(d.Name, Document{}, report))
	}
	for _, d := range documents {
		step.Add(m.Put(d.Name, d, report))
	}
	return step.Net()
}

// Settings names all that the config of a group sets: its files, users and enabled units, and each line that it appends.
func (m *Model) Settings(group string) (all []string) {
	record := m.groups[group].Record
	for name := range record.Written {
		if e, _ := m.Lookup(name); e.Kind != change.Directory { // the model never fails
			all = append(all, name)
		}
	}
	for name, part := range record.Appended {
		for line := range strings.Lines(string(part)) {
			all = append(all, name+": "+line)
		}
	}
	all = slices.AppendSeq(all, maps.Keys(record.Enabled))
	return append(all, record.Users...)
}

// Logins describes the users of the model's configs, and each way to log in.
func (m *Model) Logins() (all []string) {
	names := lists.Map(m.Net(), func(c change.Change) string { return c.Path })
	logins, _ := plan.FindLogins(&m.Overlay, names, "", time.Now(), plan.KeyOrigins{}) // the model never fails
	hasLogin := map[string]bool{"root": true, "core": true}                            // which every node has
	for _, l := range logins {
		all = append(all, l.Describe())
		hasLogin[l.User] = true
	}
	for _, layer := range m.groups.layers() {
		for _, user := range layer.Record.Users {
			if !hasLogin[user] {
				all = append(all, "user "+user)
			}
		}
	}
	return all
}

// Ports describes the rules of the model's firewall, and the ports of its socket units and Quadlet files.
func (m *Model) Ports() (all []string) {
	for _, c := range m.Net() {
		if c.New.Kind != change.File {
			continue
		}
		if rules.IsFile(c.Path) {
			all = append(all, "firewall: on, and closed except for its rules")
			parsed, _ := rules.Parse(c.Path, string(c.New.Data)) // Put has reported the problems
			for _, rule := range parsed {
				all = append(all, "firewall: "+rule.String())
			}
		}
		for _, port := range portsOfUnit(c.Path, string(c.New.Data)) {
			all = append(all, fmt.Sprintf("port %s of %s", port, path.Base(c.Path)))
		}
	}
	return all
}

func portsOfUnit(name, text string) (ports []string) {
	keys := map[string][]string{".container": {"PublishPort"}, ".socket": {"ListenStream", "ListenDatagram"}}[path.Ext(name)]
	if keys == nil {
		return nil
	}
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(line, "=")
		value = strings.TrimSpace(value)
		isLocal := value == "" || strings.ContainsAny(value[:1], "/@%")
		if slices.Contains(keys, strings.TrimSpace(key)) && !isLocal {
			ports = append(ports, value)
		}
	}
	return ports
}

// Services names the units that the model's configs enable, and their Quadlet containers.
func (m *Model) Services() (all []string) {
	for _, layer := range m.groups.layers() {
		for unit, isEnabled := range layer.Record.Enabled {
			if isEnabled {
				all = append(all, "service "+unit)
			}
		}
	}
	for _, c := range m.Net() {
		if c.New.Kind == change.File && path.Ext(c.Path) == ".container" {
			all = append(all, "service "+path.Base(c.Path))
		}
	}
	return all
}
