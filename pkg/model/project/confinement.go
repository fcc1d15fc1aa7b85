package project

import (
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/egress"
)

// IsConfined reports whether the service's containers can connect only to their own application.
func (s Service) IsConfined() bool { return s.Egress() == egress.Confined }

// IsConfinedByDefault reports whether the service is confined although its file has not asked for that, as in a copy.
func (s Service) IsConfinedByDefault() bool { return s.IsConfined() && !s.EgressSettings.Confined }

// CanConnectOut reports whether the service is not confined, and has a network that is not another service's.
func (s Service) CanConnectOut() bool {
	mode := s.NetworkMode()
	return !s.IsConfined() && mode != "none" && !strings.HasPrefix(mode, servicePrefix)
}

// IsOpenByDefault reports whether the service can connect out although its file has not asked for that.
func (s Service) IsOpenByDefault() bool { return s.CanConnectOut() && !s.EgressSettings.Unconfined }

// WithDefaultConfinement confines or frees a service whose file leaves that open, and reports whether that is a change.
func (s Service) WithDefaultConfinement(isConfined bool) (_ Service, isChanged bool) {
	switch {
	case isConfined && s.IsOpenByDefault():
		return s.WithEgress(egress.Confined), true
	case !isConfined && s.IsConfinedByDefault():
		return s.WithEgress(s.DefaultEgress()), true
	}
	return s, false
}

// WhyUnconfinable names what a service has that a confined service cannot use, or returns "".
func (s Service) WhyUnconfinable() string {
	if !s.HasOwnNetwork() {
		return "network_mode: " + s.NetworkMode()
	}
	networks := s.Resources["networks"]
	for _, key := range slices.Sorted(maps.Keys(networks)) {
		if driver := field[string](field[object](networks, key), "driver"); driver == "macvlan" || driver == "ipvlan" {
			return "the " + driver + " network " + key
		}
	}
	for _, volume := range s.Volumes() {
		if IsNetworkType(volume.Options["type"]) {
			return "the volume " + volume.Name + ", which is on another host"
		}
	}
	return ""
}
