package spec

import (
	"encoding/json"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// Package project decodes these types from a service.
type (
	Dependency  = project.Dependency
	Network     = project.Network
	Port        = project.Binding
	Resource    = project.Resource
	VolumeEntry = project.VolumeEntry
)

// Encode takes a value that has only maps, lists, numbers and strings.
func Encode[T any](value T) json.RawMessage {
	text, _ := json.Marshal(value) // such values always encode
	return text
}

// Decode takes a part or its outline.
func Decode(part project.Service) Service {
	summary := part.Summary()
	s := Service{
		Digest: summary.Digest, Settings: summary.Settings, Command: summary.Command, NamedTargets: strings.Split(summary.NamedTargets, "\n"),
		Image: Image{Name: part.ImageReference()}, Replicas: part.Scale(), Order: orderOf(part), ContainerName: part.ContainerName(),
		Dependencies: part.Dependencies(), Hosts: part.Hosts(),
		NetworkMode: part.NetworkMode(), Networks: part.Networks(), Ports: part.Bindings(), Exposed: part.Exposed(),
		Volumes: part.Volumes(), Devices: part.Devices(), FileOwners: part.Owners(),
		HasHealthcheck: summary.Healthcheck, HasLinks: part.HasLinks(), HasSchedule: part.Tasks().Job != nil,
	}
	part = part.WithTasks(project.Tasks{})                   // they have the password of its backups
	part = part.WithOwners(nil)                              // other owners are no reason to restart it
	part = part.WithEgressSettings(project.EgressSettings{}) // nor are these, whose effect is in a label
	s.Service = &part
	return s
}

func orderOf(part project.Service) Order {
	parallelism := part.UpdateConfig().Parallelism
	switch {
	case part.StartsFirst():
		return StartFirst
	case part.Scale() < 2, parallelism != nil && *parallelism == 0:
		return AtOnce
	}
	return OneByOne
}

// FilesPrefix begins the source of a relative bind mount in a definition.
const FilesPrefix = "./" + project.FilesDir + "/"
