package project

import (
	"encoding/json"
	"path"
	"strings"
)

// An UpdateConfig is what a node obeys of deploy.update_config.
type UpdateConfig struct {
	Order       string
	Parallelism *uint64
}

// UpdateConfig returns the zero value for a service without one.
func (s Service) UpdateConfig() UpdateConfig {
	var deploy struct {
		Update UpdateConfig `json:"update_config"`
	}
	_ = json.Unmarshal(s.Definition["deploy"], &deploy) // most have none
	return deploy.Update
}

// StartFirst is the order in which a new container starts before the old one stops.
const StartFirst = "start-first"

// StartsFirst is false if something forbids that order, which release 0.4.0 has stored without a check.
func (s Service) StartsFirst() bool {
	return s.UpdateConfig().Order == StartFirst && s.WhyOnlyOnce() == ""
}

// WhyOnlyOnce returns why two containers of a service cannot run beside each other, or "".
func (s Service) WhyOnlyOnce() string {
	var (
		mode     string
		networks map[string]struct {
			IPv4 string `json:"ipv4_address"`
			IPv6 string `json:"ipv6_address"`
			MAC  string `json:"mac_address"`
		}
		mounts []struct {
			Type, Source, Target string
			ReadOnly             bool `json:"read_only"`
		}
	)
	_ = json.Unmarshal(s.Definition["network_mode"], &mode) // each may be absent
	_ = json.Unmarshal(s.Definition["networks"], &networks)
	_ = json.Unmarshal(s.Definition["volumes"], &mounts)
	switch {
	case len(s.Data) > 0:
		return "it has data, in " + strings.Join(s.Data, " and ")
	case s.Lock != nil:
		return "it has standbys"
	case s.Once:
		return "others wait for it to complete"
	case mode != "" && mode != "none" && mode != "bridge":
		return "it has no network namespace of its own"
	case s.Definition["mac_address"] != nil:
		return "it has a fixed address"
	}
	for _, network := range networks {
		if network.IPv4+network.IPv6+network.MAC != "" {
			return "it has a fixed address"
		}
	}
	for _, m := range mounts {
		isShipped := m.Type == "bind" && !path.IsAbs(m.Source)
		mayHoldData := isShipped || m.Type == "volume"
		if mayHoldData && !m.ReadOnly {
			return "it can write to " + m.Target + ", which lacks :ro"
		}
	}
	return ""
}
