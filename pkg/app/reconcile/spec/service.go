// Package spec describes what a node is asked to run: services in typed form, the places that they mount,
// and the compose.yaml that they make. It does no I/O.
//
// It runs on a node, in the helper process. Package helper and most of its internal packages use these types.
package spec

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Purpose says why a project is brought up.
type Purpose int

// The purposes. Only a Trial has an operator who can be asked, so only a Trial is ever refused.
const (
	Trial    Purpose = iota // runs migrations, and ends at the first failure of a changed service
	Revert                  // goes on after failures
	Boot                    // is a Revert that is repeated until it succeeds, and so runs no completed service twice
	Recreate                // brings back what is missing, and leaves what has ended or was stopped
	Repair                  // also starts what has ended or was stopped
)

// A Request is what a node is asked to run of one group.
type Request struct {
	Purpose  Purpose
	Document string
	Services []Service
	Partial  bool // see project.Assignment
	// Preview says that the services are outlines, and that the plan will only be shown.
	Preview bool
	// Leaving has the services of a preview that would go to another node.
	Leaving map[string]project.Consent
	// Focus names the only service whose containers an observation has to inspect anew. The others may then lack their
	// latest health checks and restarts. It is empty for all services.
	Focus string
}

// Find returns a service by its name.
func (r Request) Find(name string) (Service, bool) {
	for i := range r.Services {
		if r.Services[i].Name == name {
			return r.Services[i], true
		}
	}
	return Service{}, false
}

// Includes reports whether the request has a service.
func (r Request) Includes(name string) bool {
	_, found := r.Find(name)
	return found
}

// Transaction returns the order for one that came with the assignment, or the zero value.
func (r Request) Transaction() project.Transaction {
	if len(r.Services) == 0 || r.Partial {
		return project.Transaction{}
	}
	return r.Services[0].Limits.Transaction
}

// A Service is a service's definition, with the keys that decisions depend on decoded. Its slices and maps are shared, and never changed in place.
type Service struct {
	*project.Service
	DefinitionID      string
	Changed, Balanced bool // see project.Assigned
	Consent           project.Consent
	Limits            project.Limits

	Digest, Settings, Command             string   // see project.Summary
	NamedTargets                          []string // see project.Summary
	Image                                 Image
	Replicas                              int
	Order                                 Order
	Dependencies                          []Dependency // by name
	Hosts                                 []string     // the services whose namespaces or volumes it uses
	NetworkMode                           string
	ContainerName                         string
	Networks                              []Network
	Volumes                               []Resource
	Ports                                 []Port
	Exposed                               []string // the ports of `expose`
	Devices                               []string
	HasHealthcheck, HasLinks, HasSchedule bool

	// Postgres is the major version in its image, or "". Package observe sets it. See project.PostgresOf.
	Postgres string
	// ImageHasPorts says that its image exposes a port. Package observe sets it.
	ImageHasPorts bool
	// Redis is set only in a preview. See project.Outline.
	Redis *project.RedisStorage

	// InPlaceOf is the ID of the assigned definition, if a plan has given the service a later image, or the whole definition that has that image.
	InPlaceOf string

	// Mounts depend on the node and on the image, so package observe sets them. Each target is there once.
	Mounts []Mount
	// Redirected are the places that Redirect has put into Mounts.
	Redirected []MountedPlace
}

// An Order is how the containers of a service ask to be replaced.
type Order int

// The orders.
const (
	AtOnce Order = iota
	OneByOne
	StartFirst // one by one, and each new container before the old container stops
)

// An Image has no ID while the node lacks it.
type Image struct {
	Name string `json:"name"`
	ID   string `json:"id,omitempty"`
}

// Is reports whether two images are the same, whatever their tags.
func (i Image) Is(other Image) bool {
	if i.ID != "" && other.ID != "" {
		return i.ID == other.ID
	}
	return i.digest() == other.digest()
}

// digest returns the whole name of a built image.
func (i Image) digest() string { return i.Name[strings.LastIndex(i.Name, "@")+1:] }

// Repository returns the name without its tag and digest.
func (i Image) Repository() string { return project.RepositoryOf(i.Name) }

// DependsOn reports whether a service names another in its depends_on.
func (s Service) DependsOn(name string) bool {
	return slices.ContainsFunc(s.Dependencies, func(d Dependency) bool { return d.Name == name })
}
