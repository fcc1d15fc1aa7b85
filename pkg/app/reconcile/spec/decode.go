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
	Port        = project.Port
	Resource    = project.Resource
	VolumeEntry = project.VolumeEntry
)

// Encode takes a value that has only maps, lists, numbers and strings.
func Encode[T any](value T) json.RawMessage {
	text, _ := json.Marshal(value) // such values always encode
	return text
}

// Decode takes a definition or its outline.
func Decode(definition project.Service) Service {
	summary := definition.Summary()
	return Service{
		Service: &definition,
		Digest:  summary.Digest, Settings: summary.Settings, Command: summary.Command, NamedTargets: strings.Split(summary.NamedTargets, "\n"),
		Image: Image{Name: definition.ImageReference()}, Replicas: definition.Scale(), Order: orderOf(definition), ContainerName: definition.ContainerName(),
		Dependencies: definition.Dependencies(), Hosts: definition.Hosts(),
		NetworkMode: definition.NetworkMode(), Networks: definition.Networks(), Ports: definition.Ports(), Exposed: definition.Exposed(),
		Volumes: definition.Volumes(), Devices: definition.Devices(),
		HasHealthcheck: summary.Healthcheck, HasLinks: definition.HasLinks(), HasSchedule: definition.Tasks().Job != nil,
	}
}

func orderOf(definition project.Service) Order {
	parallelism := definition.UpdateConfig().Parallelism
	switch {
	case definition.StartsFirst():
		return StartFirst
	case definition.Scale() < 2, parallelism != nil && *parallelism == 0:
		return AtOnce
	}
	return OneByOne
}

// FilesPrefix begins the source of a relative bind mount in a definition.
const FilesPrefix = "./" + project.FilesDir + "/"
