package project

import (
	"strings"

	"github.com/corebox-os/corebox/pkg/model/egress"
)

// EgressSettings are the exceptions that a service's file makes.
type EgressSettings struct {
	// Metadata says that the service may read the hoster's metadata service.
	Metadata bool `json:"metadata,omitempty"`
	// Confined says that the service is confined whether it is a copy or not.
	Confined bool `json:"confined,omitempty"`
	// Unconfined says that a copy of the service may connect to other hosts.
	Unconfined bool `json:"unconfined,omitempty"`
}

// Egress returns the value of egress.Label that the service's containers get, or "".
func (s Service) Egress() string { return s.labels()[egress.Label] }

// WithEgress returns a service whose containers get another value of egress.Label, or none for "".
func (s Service) WithEgress(value string) Service {
	if s.Egress() == value {
		return s
	}
	labels := s.labels()
	labels[egress.Label] = value
	if value == "" {
		delete(labels, egress.Label)
	}
	if len(labels) == 0 {
		return s.without("labels")
	}
	return s.with("labels", encode(labels))
}

// DefaultEgress returns the Egress of a service that is not confined.
func (s Service) DefaultEgress() string {
	followsAnother := strings.HasPrefix(s.NetworkMode(), servicePrefix)
	if s.EgressSettings.Metadata || followsAnother || s.NetworkMode() == "none" {
		return ""
	}
	return egress.NoMetadata
}

// HasOwnNetwork reports whether the service's containers have a network namespace of their own, which is on some network.
func (s Service) HasOwnNetwork() bool {
	mode := s.NetworkMode()
	return mode != "host" && mode != "none" && !strings.HasPrefix(mode, servicePrefix) && !strings.HasPrefix(mode, "container:")
}

// ReadsMetadataUnasked reports whether the service can read the metadata service although its file has not asked for that.
// Only a service that was stored without the label can.
func (s Service) ReadsMetadataUnasked() bool { return s.Egress() == "" && s.DefaultEgress() != "" }
