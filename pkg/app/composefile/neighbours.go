package composefile

import (
	"fmt"
	"maps"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// This file finds the services that cannot be on different nodes. There is no overlay network: a
// Compose name leads to the other service's node, and so only to the ports that it publishes there.

const maxDiscoveryName = 62

// discoveryName is the name that noded gives a service of the project.
func (r *reader) discoveryName(name string) string {
	return strings.NewReplacer("_", "-", ".", "-").Replace(strings.ToLower(r.request.Group + "-" + name))
}

// isRegistered reports whether a service's Compose name can be resolved from other nodes.
func (r *reader) isRegistered(c types.ServiceConfig) bool {
	ignored, _ := strconv.ParseBool(c.Labels[service.LabelPrefix+"ignore"]) // false if it is absent
	name, renamed := c.Labels[service.LabelPrefix+"name"]
	keepsName := !renamed || name == r.discoveryName(c.Name)
	return !ignored && keepsName && len(c.Ports) <= service.MaxPorts && !strings.Contains(c.Name, ".")
}

// keepsNumber reports whether other nodes reach a port as they would on the project's network.
func keepsNumber(p types.ServicePortConfig) bool {
	return !isLocalOnly(p) && p.Published == fmt.Sprint(p.Target)
}

func isLocalOnly(p types.ServicePortConfig) bool {
	address, _ := netip.ParseAddr(p.HostIP) // without an address, the port is on all addresses
	return address.IsLoopback() && address != privateport.Address()
}

func (r *reader) findNeighbours(services []project.Service) {
	for i := range services {
		client := r.project.Services[services[i].Name]
		text := r.textOf(client, services[i].Files)
		services[i].Beside = map[string]string{}
		for _, other := range services {
			if other.Name == client.Name {
				continue
			}
			if reason := r.whyBeside(client, text, r.project.Services[other.Name], other.Once); reason != "" {
				services[i].Beside[other.Name] = reason
			}
		}
	}
}

const colocate = "give both the same deploy.placement.constraints"

// whyBeside returns "" if the two can be on different nodes, or else the cause and its fix.
func (r *reader) whyBeside(client types.ServiceConfig, text string, server types.ServiceConfig, once bool) string {
	sharesNamespace := slices.Contains([]string{client.NetworkMode, client.Ipc, client.Pid}, types.ServicePrefix+server.Name)
	sharesVolumes := slices.ContainsFunc(client.VolumesFrom, func(from string) bool { return strings.HasPrefix(from+":", server.Name+":") })
	if sharesNamespace || sharesVolumes {
		return "it uses that container's namespaces or volumes; " + colocate
	}
	if once {
		return ""
	}
	for _, alias := range aliasesOf(client, server) {
		if _, mentioned := mentions(text, alias); mentioned && r.project.Services[alias].Name == "" {
			return fmt.Sprintf("across nodes only a service's name resolves; write %s for %s, or %s", server.Name, alias, colocate)
		}
	}
	ports, mentioned := mentions(text, server.Name)
	if !mentioned && !client.DependsOn[server.Name].Required {
		return ""
	}
	if server.NetworkMode == "host" || client.NetworkMode == "host" || client.NetworkMode == "none" {
		return "one of them is not on the project's networks, where the names of other nodes' services resolve; " + colocate
	}
	if r.isConfined(client) || r.isConfined(server) {
		return "an internal network does not reach other nodes; add a network that is not internal, or " + colocate
	}
	if !r.isRegistered(server) {
		return fmt.Sprintf("%s is not registered as %s; remove its %sname and ignore labels, or %s", server.Name, r.discoveryName(server.Name), service.LabelPrefix, colocate)
	}
	if len(ports) == 0 && slices.ContainsFunc(server.Ports, keepsNumber) {
		return ""
	}
	if len(ports) == 0 {
		return fmt.Sprintf("it can reach %s only through a port that is published under its own number; add 'x-corebox: {private-ports: [PORT]}' to %[1]s, which opens it to the nodes alone, or %s. If it only waits for %[1]s, set 'required: false' in depends_on", server.Name, colocate)
	}
	for _, port := range ports {
		if !slices.ContainsFunc(server.Ports, func(p types.ServicePortConfig) bool { return keepsNumber(p) && p.Target == port }) {
			return fmt.Sprintf("it can reach %s:%d only if that port is published under its own number; add 'x-corebox: {private-ports: [%[2]d]}' to %[1]s, which opens it to the nodes alone, or %[3]s", server.Name, port, colocate)
		}
	}
	return ""
}

// isConfined reports whether all networks of a service are internal.
func (r *reader) isConfined(c types.ServiceConfig) bool {
	for name := range c.Networks {
		if !r.project.Networks[name].Internal {
			return false
		}
	}
	return len(c.Networks) > 0
}

// aliasesOf returns the other names that a client has for a server on one host.
func aliasesOf(client, server types.ServiceConfig) []string {
	aliases := []string{server.ContainerName}
	for _, network := range server.Networks {
		if network != nil {
			aliases = append(aliases, network.Aliases...)
		}
	}
	for _, link := range client.Links {
		if alias, found := strings.CutPrefix(link, server.Name+":"); found {
			aliases = append(aliases, alias)
		}
	}
	slices.Sort(aliases)
	return slices.DeleteFunc(aliases, func(alias string) bool { return alias == "" })
}

// textOf returns the places in which a service may be told the names of other services.
func (r *reader) textOf(c types.ServiceConfig, files []project.File) string {
	const maxConfig = 64 << 10
	lines := slices.Concat(c.Command, c.Entrypoint)
	for _, variable := range slices.Sorted(maps.Keys(c.Environment)) {
		if value := c.Environment[variable]; value != nil {
			lines = append(lines, variable+"="+*value)
		}
	}
	for _, config := range c.Configs {
		lines = append(lines, r.project.Configs[config.Source].Content)
	}
	for _, f := range files {
		isProse := strings.Contains(path.Base(f.Path), "compose") || path.Ext(f.Path) == ".md"
		if len(f.Data) <= maxConfig && !isProse {
			lines = append(lines, string(f.Data))
		}
	}
	return strings.Join(lines, "\n")
}

// mentions looks for a name as a host: with a port, in a URL, or as the value of a variable for a host.
func mentions(text, name string) (ports []uint32, found bool) {
	text = linesWith(text, name) // the expressions would take seconds for a large project
	if text == "" {
		return nil, false
	}
	const lowestPort = 53 // "postgres:17" is an image
	host := regexp.QuoteMeta(name)
	for _, match := range regexp.MustCompile(`(?:^|[\s@=,("']|//)`+host+`:(\d{2,5})(?:$|[\s/?,;)"'])`).FindAllStringSubmatch(text, -1) {
		port, err := strconv.ParseUint(match[1], 10, 16)
		if err == nil && port >= lowestPort {
			ports = append(ports, uint32(port))
		}
	}
	inURL := `://(?:[^\s/@]*@)?` + host + `(?:$|[\s/;"'])`
	asVariable := `^\w*(?i:host|hostname|server|addr|address)=` + host + `$`
	return ports, len(ports) > 0 || regexp.MustCompile(`(?m)`+inURL+`|`+asVariable).MatchString(text)
}

func linesWith(text, word string) string {
	var found strings.Builder
	for line := range strings.Lines(text) {
		if strings.Contains(line, word) {
			found.WriteString(line)
		}
	}
	return found.String()
}
