package config

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Gates are features that were switched on or off, by name.
type Gates map[string]bool

// knownGates are those of etcd 3.7.
func knownGates() []string {
	return []string{
		"AllAlpha", "AllBeta", "CompactHashCheck", "FastLeaseKeepAlive", "InitialCorruptCheck", "LeaseCheckpoint", "LeaseCheckpointPersist",
		"PriorityRequest", "SetMemberLocalAddr", "StopGRPCServiceOnDefrag", "TxnModeWriteWithSharedBuffer",
	}
}

// Set adds those that text holds, as NAME=true,...
func (g *Gates) Set(text string) error {
	for one := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(one), "=")
		if name == "" {
			continue
		}
		if !slices.Contains(knownGates(), name) {
			return fmt.Errorf("unknown feature gate %s; known gates are %s", name, strings.Join(knownGates(), ", "))
		}
		on, err := strconv.ParseBool(value)
		if err != nil {
			return fmt.Errorf("%s must be true or false", name)
		}
		if *g == nil {
			*g = Gates{}
		}
		(*g)[name] = on
	}
	return nil
}

// A gate is an option that switches one feature.
type gate struct {
	gates *Gates
	name  string
}

func (g gate) Set(text string) error { return g.gates.Set(g.name + "=" + text) }

func (g *Gates) String() string {
	var all []string
	for _, name := range knownGates() {
		if on, ok := (*g)[name]; ok {
			all = append(all, fmt.Sprintf("%s=%t", name, on))
		}
	}
	return strings.Join(all, ",")
}

// PeerSource returns the address that the gate SetMemberLocalAddr has the member call its peers
// from: the first advertised one that is no loopback address. It is nil otherwise.
func (c *Config) PeerSource() net.IP {
	if !c.Gates["SetMemberLocalAddr"] {
		return nil
	}
	for _, u := range c.AdvertisePeer {
		if ip := net.ParseIP(u.Hostname()); ip != nil && !ip.IsLoopback() && !ip.IsUnspecified() {
			return ip
		}
	}
	return nil
}
