package project

import (
	"encoding/json"
	"slices"
	"strings"
)

// AutoUpdateAuthor is the author of the revisions that follow a tag.
const AutoUpdateAuthor = "auto-update"

// Tag returns the name of the service's image, or "" unless a registry can give that name another content.
func (s Service) Tag() string {
	if len(s.Images) == 0 || len(s.Images[0].Blobs) > 0 || strings.Contains(s.Images[0].Name, "@") {
		return ""
	}
	return s.Images[0].Name
}

// WhyNewImageIsIrreversible returns why a revert may not undo what a new image of the service does, or "". It takes all services of its group.
func (s Service) WhyNewImageIsIrreversible(group string, all []Service) string {
	switch {
	case group == ProxyGroup: // its data are certificates, which it can get again
		return ""
	case len(s.Data) > 0:
		return "it has data"
	case s.Once:
		return "it is a migration"
	}
	dependencies := map[string]json.RawMessage{s.Name: nil}
	for range all { // no chain is longer
		for _, other := range all {
			if _, isNeeded := dependencies[other.Name]; isNeeded {
				_ = json.Unmarshal(other.Definition["depends_on"], &dependencies) // which adds to them, if it has some
			}
		}
	}
	for _, other := range all {
		switch sharesImage := other.Repository() == s.Repository(); {
		case other.Once && (sharesImage || dependencies[other.Name] != nil):
			return "it belongs with the migration " + other.Name
		case len(other.Data) > 0 && other.Tag() == s.Tag():
			return "it has the image of " + other.Name + ", which has data"
		}
	}
	return ""
}

// WithImage returns a service whose tag stands for another content.
func (s Service) WithImage(image Image) Service {
	image.Platform = s.Images[0].Platform
	s.Images = slices.Clone(s.Images)
	s.Images[0] = image
	return s.WithImageReference(image.Pinned)
}

// A Lookup is what a registry says of a tag now.
type Lookup struct {
	Image Image
	// Content is a digest that changes only with the images for the nodes, if the tag has moved.
	Content string
	Failure string
	IsGone  bool // the Failure is the response of a registry that does not have the image
}

// Architectures are named as in OCI images.
type Architectures struct {
	InUse  []string // by the nodes that run an application; empty if that is not known
	Others []string // of the cluster's other nodes
}
