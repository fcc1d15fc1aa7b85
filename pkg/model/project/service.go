package project

import (
	"maps"
	"time"

	"github.com/corebox-os/corebox/pkg/model/codec"
)

// A Service is the definition of a service: all that a node needs to run it. Copies share their slices, maps and pointers,
// so replace such a value, and never change it in place.
type Service struct {
	Name       string            `json:"name"`
	Definition Definition        `json:"definition"`
	Resources  Resources         `json:"resources,omitempty"`
	Variables  map[string]string `json:"variables,omitempty"` // that its secrets are read from
	Files      []File            `json:"files,omitempty"`
	Archive    *Archive          `json:"archive,omitempty"` // has the contents of the Files, if they are large
	Images     []Image           `json:"images,omitempty"`  // its own, those of its hooks and mounts, and last restic's
	// Hidden are the values that came from the environment, .env and env_file.
	Hidden []string `json:"hidden,omitempty"`
	// Secrets are the names of the cluster's secrets, by their keys in the Compose file.
	Secrets      map[string]string `json:"secrets,omitempty"`
	RegistryAuth string            `json:"registryAuth,omitempty"` // the name of a secret

	// Data names the volumes and directories that it keeps data in.
	Data    []string `json:"data,omitempty"`
	PerNode bool     `json:"perNode,omitempty"` // each of its nodes may have data of its own
	// Beside has the services that must run on each of its nodes, with the way to lift that need.
	Beside map[string]string `json:"beside,omitempty"`
	// Claims are the ports and the container name that no other container of the node can have.
	Claims []string `json:"claims,omitempty"`
	// Published says that other nodes can reach all its ports under their own numbers.
	Published bool  `json:"published,omitempty"`
	Once      bool  `json:"once,omitempty"`      // others wait for it to complete
	Completes bool  `json:"completes,omitempty"` // an exit with 0 is no failure
	Lock      *Lock `json:"lock,omitempty"`      // is set if it has standbys

	Settings // has every new field: the previous release refuses one here

	// Inherited is set by Inherit, and never stored or sent.
	Inherited *Backup       `json:"-"`
	Unknown   codec.Unknown `json:",embed"`
}

// Settings are what corebox adds to a Compose definition. Most services have none. A field must be left out when it is empty.
type Settings struct {
	// DeclaredTasks lacks the backups that the service inherits. See Service.Tasks.
	DeclaredTasks Tasks `json:"tasks,omitzero"`
	// AutoUpdate is the schedule on which the service follows its image's tag.
	AutoUpdate string `json:"auto-update,omitempty"`
	// AutoUpdateDelay is how long the tag must have had a new image before the service takes it. It is nil for the default.
	AutoUpdateDelay *time.Duration `json:"auto-update-delay,omitempty"`
	// IsOrderGiven says that the file of a service with Routes has the order StartFirst, which is also its default.
	IsOrderGiven bool `json:"order-given,omitempty"`
	// EgressSettings take effect through a label. See Service.Egress.
	EgressSettings EgressSettings `json:"egress,omitzero"`
	// Routes lead to the service. Password is for all of them, unless a secret has it, and is stored with them.
	Routes   []Route `json:"https,omitempty"`
	Password []byte  `json:"password,omitempty"`
	// Owners has the owners of the service's Files, by path. A file need not have one.
	Owners map[string]Owner `json:"owners,omitempty"`
	// Disposable has the paths in its containers whose files may be lost, although they look like data.
	Disposable []string `json:"disposable,omitempty"`
	// BeforeStop is set while the service is stopped.
	BeforeStop *BeforeStop `json:"stopped,omitempty"`
	// OutlineSummary is set only by Outlined. It is the Summary of the whole service.
	OutlineSummary Summary `json:"summary,omitzero"`
}

// settingsTable has a row for each field of Settings. The stored form, the digests and the plans all follow from it.
var settingsTable = []codec.Setting{
	{Key: "tasks", Name: "x-corebox"},
	{Key: "auto-update", Name: "x-corebox.auto-update", Restarts: codec.Dependents},
	{Key: "auto-update-delay", Name: "x-corebox.auto-update-delay"},
	{Key: "order-given", Name: "deploy.update_config.order"},
	{Key: "egress", Name: "x-corebox-egress"},
	{Key: "https", Name: "x-corebox.https", Restarts: codec.Dependents},
	{Key: "owners", Name: "x-corebox-owners"},
	{Key: "disposable", Name: "x-corebox.disposable", IsInOutline: true},
	{Key: "stopped", Name: "x-corebox-stopped", Restarts: codec.Dependents},
	{Key: "summary", Name: "x-corebox-summary"},
}

// Stored returns the keys that the settings add to a definition when their service is stored.
func (s Settings) Stored() Definition {
	return decode[plainService](encode(Service{Definition: Definition{}, Settings: s})).Definition
}

// storedIf is Stored for the settings whose rows match. It costs nothing if none does.
func (s Settings) storedIf(matches func(codec.Setting) bool) Definition {
	keys := Definition{}
	for _, row := range settingsTable {
		if !matches(row) {
			continue
		}
		if value, isSet := s.Stored()[row.StoredKey()]; isSet {
			keys[row.StoredKey()] = value
		}
	}
	return keys
}

// restarting returns a copy of a definition with the stored settings whose change restarts at least that much.
func (s Settings) restarting(least codec.Restart, definition Definition) Definition {
	all := s.storedIf(func(row codec.Setting) bool { return row.Restarts >= least })
	maps.Copy(all, definition)
	return all
}

// outlined returns the settings that an outline has.
func (s Settings) outlined() Settings {
	keys := s.storedIf(func(row codec.Setting) bool { return row.IsInOutline })
	return decode[Service](encode(Service{Definition: keys})).Settings
}

// IgnoredAt returns the name of a setting that a node with some ability would ignore, or "".
func (s Settings) IgnoredAt(ability int) string {
	for _, row := range settingsTable {
		if row.Needs > ability && s.Stored()[row.StoredKey()] != nil {
			return row.Name
		}
	}
	return ""
}
