package project

import (
	"maps"
	"path"
	"strings"
)

// An UpdateConfig is what a node obeys of deploy.update_config.
type UpdateConfig struct {
	Order       string
	Parallelism *uint64
}

// UpdateConfig returns the zero value for a service without update_config.
func (s Service) UpdateConfig() UpdateConfig {
	return field[UpdateConfig](get[object](s, "deploy"), "update_config")
}

// StartFirst is the order in which a new container starts before the old container stops.
const StartFirst = "start-first"

// StopFirst is the opposite order. Written out, it asks for a Transaction for any change that can migrate data.
const StopFirst = "stop-first"

// WithDefaultOrder gives an order to a service that has no deploy.update_config.
func (s Service) WithDefaultOrder(order string) Service {
	deploy := object{}
	maps.Copy(deploy, get[object](s, "deploy"))
	if deploy["update_config"] != nil {
		return s
	}
	deploy["update_config"] = encode(map[string]string{"order": order})
	return s.with("deploy", encode(deploy))
}

// StartsFirst is false if something forbids that order, which a stored service may have all the same.
func (s Service) StartsFirst() bool {
	return s.UpdateConfig().Order == StartFirst && s.WhyOnlyOnce() == ""
}

// DeclinesDowntime reports whether the service's file has the order StartFirst.
func (s Service) DeclinesDowntime() bool {
	return s.StartsFirst() && (len(s.Routes) == 0 || s.IsOrderGiven)
}

// WhyOnlyOnce returns why two containers of a service cannot run beside each other, or "".
func (s Service) WhyOnlyOnce() string {
	mode := s.NetworkMode()
	networks := get[map[string]struct {
		IPv4 string `json:"ipv4_address"`
		IPv6 string `json:"ipv6_address"`
		MAC  string `json:"mac_address"`
	}](s, "networks")
	switch {
	case len(s.Data) > 0:
		return "it has data, in " + strings.Join(s.Data, " and ")
	case s.Lock != nil:
		return "it has standbys"
	case s.Once:
		return "others wait for it to complete"
	case mode != "" && mode != "none" && mode != "bridge":
		return "it has no network namespace of its own"
	case s.has("mac_address"):
		return "it has a fixed address"
	}
	for _, network := range networks {
		if network.IPv4+network.IPv6+network.MAC != "" {
			return "it has a fixed address"
		}
	}
	for _, m := range s.VolumeEntries() {
		isShipped := m.Type == "bind" && !path.IsAbs(m.Source)
		mayHoldData := isShipped || m.Type == "volume"
		if mayHoldData && !m.ReadOnly {
			return "it can write to " + m.Target + ", which lacks :ro"
		}
	}
	return ""
}
