package project

import (
	"encoding/json"
	"maps"
	"slices"
)

// A stopped service has no replicas, no lock and no schedule, which every release can run. It keeps
// its node, its images and its volumes and, after release 0.6.0, its containers. stoppedKey is the key of its
// Definition that has what it was before.
const stoppedKey = "x-corebox-stopped"

type beforeStop struct {
	Keys map[string]json.RawMessage `json:"keys"` // the service's values for keysOfStop
	Lock *Lock                      `json:"lock,omitempty"`
}

func keysOfStop() []string { return []string{"scale", "deploy", TasksKey} }

// IsStopped reports whether the service is a result of Stop.
func (s Service) IsStopped() bool { return s.has(stoppedKey) }

// Stop returns a service that runs nothing. A migration has nothing to stop.
func (s Service) Stop() Service {
	if s.IsStopped() || s.Once {
		return s
	}
	before := beforeStop{Keys: maps.Clone(s.Definition.keys), Lock: s.Lock}
	maps.DeleteFunc(before.Keys, func(key string, _ json.RawMessage) bool { return !slices.Contains(keysOfStop(), key) })
	s = s.WithScale(0)
	s.Lock = nil
	backup := s.DeclaredTasks().Backup
	if backup != nil { // a restore needs its repository
		backup.Schedule, backup.Zone = "", ""
	}
	s = s.WithTasks(Tasks{Backup: backup})
	return s.with(stoppedKey, encode(before))
}

// Start undoes Stop exactly.
func (s Service) Start() Service {
	var before beforeStop
	if json.Unmarshal(s.Definition.keys[stoppedKey], &before) != nil { // it is not stopped
		return s
	}
	s = s.without(append(keysOfStop(), stoppedKey)...)
	s.Lock = before.Lock
	maps.Copy(s.Definition.keys, before.Keys)
	return s
}

// WithScale returns a service with another number of containers on each of its nodes.
func (s Service) WithScale(replicas int) Service {
	number := encode(replicas)
	if deploy := get[object](s, "deploy"); deploy["replicas"] != nil { // Compose refuses two numbers that differ
		deploy["replicas"] = number
		s = s.with("deploy", encode(deploy))
	}
	return s.with("scale", number)
}
