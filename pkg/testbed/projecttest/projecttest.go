// Package projecttest builds services for tests. Its functions panic if a test has written invalid JSON.
package projecttest

import (
	"encoding/json"
	"maps"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// Set gives a value to a key of the service's stored definition, which has its settings too. The value is JSON.
func Set(s *project.Service, key string, value []byte) {
	definition := project.Definition{}
	maps.Copy(definition, s.Definition)
	definition[key] = value
	s.Definition = definition
	if !strings.HasPrefix(key, "x-corebox") {
		return
	}
	settings := s.Stored()
	settings[key] = value
	delete(definition, key)
	text, err := json.Marshal(project.Service{Definition: settings})
	if err != nil {
		panic(err)
	}
	var read project.Service
	if err := json.Unmarshal(text, &read); err != nil {
		panic(err)
	}
	s.Settings = read.Settings
}

// SetVolume gives a service's Resources a volume, whose definition is JSON.
func SetVolume(s *project.Service, key string, definition []byte) {
	kinds, volumes := project.Resources{}, map[string]json.RawMessage{}
	maps.Copy(kinds, s.Resources)
	maps.Copy(volumes, s.Resources["volumes"])
	volumes[key], kinds["volumes"] = definition, volumes
	s.Resources = kinds
}

// WithBackup returns the service with backups of its own.
func WithBackup(s project.Service, b project.Backup) project.Service {
	s.DeclaredTasks.Backup = &b
	return s
}

// WithBackupOptions returns the service with options for the cluster's backups.
func WithBackupOptions(s project.Service, o project.BackupOptions) project.Service {
	s.DeclaredTasks.BackupOptions = &o
	return s
}
