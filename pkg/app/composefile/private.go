package composefile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/model/privateport"
)

// privatePorts is the key of a service's x-corebox that lists them.
const privatePorts = "private-ports"

// publishPrivatePorts moves the private ports to ports. It comes BEFORE any service is read, because other services depend on them.
func (r *reader) publishPrivatePorts() error {
	for _, name := range r.project.ServiceNames() {
		config := r.project.Services[name]
		settings, _ := config.Extensions[extension].(map[string]any) // takeSettings refuses anything else
		value, given := settings[privatePorts]
		if !given {
			continue
		}
		for _, entry := range asList(value) {
			port, err := privatePort(fmt.Sprint(entry), config)
			if err != nil {
				return fmt.Errorf("service %s: %s.%s: %w", name, extension, privatePorts, err)
			}
			config.Ports = append(config.Ports, port)
		}
		if !r.isBehindBridges(config) {
			return fmt.Errorf("service %s: %s.%s needs a bridge network that is not internal, and no macvlan, nat-unprotected or network_mode", name, extension, privatePorts)
		}
		r.project.Services[name] = config
	}
	return nil
}

// isBehindBridges reports whether other hosts can reach a service through the node's ports, and only so.
func (r *reader) isBehindBridges(c types.ServiceConfig) bool {
	for name := range c.Networks {
		network := r.project.Networks[name]
		isBridge := network.Driver == "" || network.Driver == "bridge"
		if !isBridge || slices.Contains(slices.Collect(maps.Values(network.DriverOpts)), "nat-unprotected") {
			return false
		}
	}
	return len(c.Networks) > 0 && !r.isConfined(c)
}

// privatePort reads PORT or PORT/PROTOCOL.
func privatePort(text string, c types.ServiceConfig) (types.ServicePortConfig, error) {
	digits, protocol, hasProtocol := strings.Cut(text, "/")
	if !hasProtocol {
		protocol = "tcp"
	}
	number, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || number == 0 || protocol != "tcp" && protocol != "udp" {
		return types.ServicePortConfig{}, fmt.Errorf("%q is no port; write a list such as [5432, 53/udp]", text)
	}
	port := types.ServicePortConfig{Mode: "ingress", HostIP: privateport.Address().String(), Target: uint32(number), Published: fmt.Sprint(number), Protocol: protocol}
	isPublished := slices.ContainsFunc(c.Ports, func(p types.ServicePortConfig) bool {
		isSame := p.Protocol == protocol && (p.Target == port.Target || p.Published == port.Published)
		return isSame && !isLocalOnly(p)
	})
	if isPublished {
		return port, errors.New("the port " + text + " is published already; if it is in ports, remove it there")
	}
	return port, nil
}
