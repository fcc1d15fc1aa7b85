// Package projecttest lets tests read and write the JSON of a service, which package project hides from other code.
package projecttest

import (
	"encoding/json"
	"maps"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// Keys returns a copy of the keys of a service's Definition.
func Keys(s project.Service) map[string]json.RawMessage {
	return contents[json.RawMessage](s.Definition)
}

// Set gives a key of a service's Definition a value, which is JSON.
func Set(s *project.Service, key string, value []byte) {
	keys := Keys(*s)
	keys[key] = value
	s.Definition = project.NewDefinition(keys)
}

// SetVolume gives a service's Resources a volume, whose definition is JSON.
func SetVolume(s *project.Service, key string, definition []byte) {
	kinds := contents[map[string]json.RawMessage](s.Resources)
	volumes := map[string]json.RawMessage{}
	maps.Copy(volumes, kinds["volumes"])
	volumes[key] = definition
	kinds["volumes"] = volumes
	s.Resources = project.NewResources(kinds)
}

// contents never returns nil. It panics if a test has written invalid JSON.
func contents[T any](from json.Marshaler) (all map[string]T) {
	text, err := from.MarshalJSON()
	if err != nil {
		panic(err)
	}
	if err := json.Unmarshal(text, &all); err != nil {
		panic(err)
	}
	if all == nil {
		return map[string]T{}
	}
	return all
}
