package network

import (
	"maps"
	"strconv"
	"strings"

	api "github.com/moby/moby/api/types/network"
)

// Driver options that choose a network's address families where the request does not.
const (
	optionIPv4 = "com.docker.network.enable_ipv4"
	optionIPv6 = "com.docker.network.enable_ipv6"
)

// chooseFamilies fills in EnableIPv4 and EnableIPv6 from the options, and drops the options that
// they overrule. Invalid values stay for checkOptions.
func chooseFamilies(ask *api.CreateRequest) {
	for name, field := range map[string]**bool{optionIPv4: &ask.EnableIPv4, optionIPv6: &ask.EnableIPv6} {
		on, err := strconv.ParseBool(ask.Options[name])
		if err != nil {
			continue
		}
		if *field != nil {
			delete(ask.Options, name)
			continue
		}
		*field = &on
	}
}

// disableIPv6 is the endpoint sysctl that WithoutIPv6 adds.
const disableIPv6 = "net.ipv6.conf.IFNAME.disable_ipv6=1"

// WithoutIPv6 returns a copy of an endpoint's driver options with which it gets no IPv6 address.
func WithoutIPv6(options map[string]string) map[string]string {
	changed := map[string]string{}
	maps.Copy(changed, options)
	changed[endpointSysctls] = strings.TrimPrefix(options[endpointSysctls]+","+disableIPv6, ",")
	return changed
}

// disablesIPv6 reports whether an endpoint's sysctls would take its IPv6 address away. It must
// not have one then, or DNS and published ports would lead to it.
func disablesIPv6(s *api.EndpointSettings) bool {
	values, _ := interfaceSysctls(s.DriverOpts[endpointSysctls], "eth0") // none if there is no list
	return values["/proc/sys/net/ipv6/conf/eth0/disable_ipv6"] == "1"
}
