//go:build client

package daemonconfig

import (
	"net/netip"

	"github.com/moby/moby/api/types/container"
)

// engineConfig has the fields of engine.Config that a file can set. The client checks such a file,
// and links no engine.
type engineConfig struct {
	Root, Run, Cgroup, Seccomp string
	CDIDirs, Labels, Warnings  []string

	Users    *userRange
	Open     bool
	Gateway  netip.Addr
	Defaults container.HostConfig
	Network  struct {
		Bridge struct {
			Address, Address6, Range, Subnet6 netip.Prefix
			Name                              string
			IPv6                              bool
			Options                           map[string]string
		}
		Pools                                         []addressPool
		Options                                       map[string]map[string]string
		NoForwarding, Routing, NoProxy, DirectRouting bool
		AcceptMark                                    firewallMark
	}
}

type userRange struct{ First, Size uint32 }

type firewallMark struct{ Value, Mask uint32 }

type addressPool struct {
	Base netip.Prefix `json:"base"`
	Size int          `json:"size"`
}

func logDrivers() []string {
	return []string{"fluentd", "journald", "json-file", "local", "none", "syslog"}
}

// CheckValues leaves the settings of networks and logs to the node, which has the engine.
func (c *Config) CheckValues() error {
	_, err := c.Level()
	return err
}
