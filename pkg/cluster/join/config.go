package join

import (
	"net/netip"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/token"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

// Options are what a node chooses when it enters a cluster.
type Options struct {
	Name   string // "" for the host name
	Subnet netip.Prefix
	Labels registry.Labels
	// SetAside allows joining although the node's own store has keys.
	SetAside bool
	// SkipProbe allows joining although connections to or from the replicas fail.
	SkipProbe bool
}

// A Config is the content of local.ConfigFile.
type Config struct {
	Token token.Token
	Options
}

// ParseConfig reads lines of KEY=VALUE. Errors never quote a line, which may hold the token.
func ParseConfig(text string) (Config, error) {
	j, err := nodedconf.ParseJoin(text)
	return Config{Token: j.Token, Options: Options{Name: j.Name, Subnet: j.Subnet, Labels: j.Labels, SetAside: true}}, err
}

// ParseSubnet reads CIDR notation.
func ParseSubnet(text string) (netip.Prefix, error) { return nodedconf.ParseSubnet(text) }
