package project

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Member is a service, or a container that was started by hand, as the networks of one node see it. Package
// neighbours works with members. All DNS names are in lower case.
type Member struct {
	// Application is empty for a container of no Compose project. Service is then the container's name.
	Application string     `json:"application,omitempty"`
	Service     string     `json:"service"`
	Role        Role       `json:"role,omitempty"`
	Endpoints   []Endpoint `json:"endpoints,omitempty"`
	// Via is the service of the same application whose network namespace it uses.
	Via string `json:"via,omitempty"`
	// Uses has the names that its settings give as hosts. Awaits has the services that depends_on names.
	Uses   []string `json:"uses,omitempty"`
	Awaits []string `json:"awaits,omitempty"`
	// Links has the name that each alias of a link stands for.
	Links map[string]string `json:"links,omitempty"`
	// IsAbsent says that it is stopped, or on another node. IsBrief says that it is a job or a migration, and so only a client.
	IsAbsent bool `json:"isAbsent,omitempty"`
	IsBrief  bool `json:"isBrief,omitempty"`
	HasData  bool `json:"hasData,omitempty"`
	// IsByHand says that no group has deployed it.
	IsByHand bool `json:"isByHand,omitempty"`
}

// A Role says what clients do with a Member. Most members have none.
type Role string

// The roles.
const (
	SiteRole     Role = "site"     // visitors reach it through a proxy
	DatabaseRole Role = "database" // it is a known server for data, and no client
	StoreRole    Role = "store"    // it has data, and depends on no other service
)

// An Endpoint is a Member on one network.
type Endpoint struct {
	Network  string   `json:"network"`
	Names    []string `json:"names,omitempty"`
	Priority int      `json:"priority,omitempty"` // gw_priority
	// IsGuest says that the member's application does not define the network.
	IsGuest bool `json:"isGuest,omitempty"`
	// Gateways is nil for a guest, unless a container has shown them.
	Gateways *Gateways `json:"gateways,omitempty"`
}

// Gateways says which default routes a network offers. An internal network has none.
type Gateways struct{ IPv4, IPv6 bool }

// A MemberQuery asks a node who is on some networks.
type MemberQuery struct {
	Networks []string
	Names    []string // of the services that would come; the node says who uses them
}

// String names the member for people.
func (m Member) String() string {
	if m.Application == "" {
		return "container " + m.Service
	}
	return "service " + m.Service + " of " + m.Application
}

// Member describes a service of an application. It searches the service's files, so callers keep the result.
func (s Service) Member(application string) Member {
	m := Member{Application: application, Service: s.Name, Links: map[string]string{}, Endpoints: s.Endpoints(application)}
	m.IsAbsent, m.IsBrief = s.IsStopped() || s.Scale() == 0, s.Once || s.Tasks().Job != nil
	m.HasData = len(s.Data) > 0
	if host, isService := strings.CutPrefix(s.NetworkMode(), servicePrefix); isService {
		m.Via = host
	}
	m.Awaits = lists.Map(s.Dependencies(), func(d Dependency) string { return strings.ToLower(d.Name) })
	for key, prefix := range map[string]string{"links": application + "/", "external_links": ""} {
		for _, link := range get[[]string](s, key) {
			target, alias, _ := strings.Cut(strings.ToLower(link), ":")
			m.Links[cmp.Or(alias, target)] = prefix + target
			if key == "links" { // which implies depends_on, although the client may only use the alias
				m.Awaits = slices.DeleteFunc(m.Awaits, func(name string) bool { return name == target })
			}
		}
	}
	m.Uses = slices.Concat(HostsIn(s.settingsText()), slices.Sorted(maps.Keys(m.Links)))

	m.Role = RoleOf(s.Name, s.Repository(), slices.Concat(slices.Collect(maps.Keys(s.labels())), slices.Collect(maps.Keys(s.Environment()))))
	switch {
	case m.Role != "":
	case len(s.Routes) > 0:
		m.Role = SiteRole
	case m.HasData && len(s.Dependencies()) == 0:
		m.Role = StoreRole
	}
	return m
}

// Endpoints returns the networks of a service of an application, with its names there.
func (s Service) Endpoints(application string) (all []Endpoint) {
	// No client can ask for the name with a slash. It is the target of links.
	names := []string{s.Name, application + "/" + s.Name, cmp.Or(s.ContainerName(), application+"-"+s.Name+"-1")}
	if hostname := get[string](s, "hostname"); hostname != "" {
		names = append(names, hostname)
	}
	switch mode := s.NetworkMode(); {
	case mode == "host", strings.HasPrefix(mode, "container:"): // its members reach each other without names
		return []Endpoint{{Network: mode, IsGuest: true}}
	case mode != "" && mode != "default" && HasDNS(mode) && !strings.HasPrefix(mode, servicePrefix): // Compose gives it no alias there
		return []Endpoint{{Network: mode, IsGuest: true, Names: strings.Fields(strings.ToLower(strings.Join(names[1:], " ")))}}
	}
	settings := get[map[string]object](s, "networks")
	for _, n := range s.Networks() {
		if _, isJoined := settings[n.Key]; !isJoined {
			continue
		}
		e := Endpoint{Network: n.Name, IsGuest: n.External, Priority: field[int](settings[n.Key], "gw_priority")}
		e.Names = lists.Map(slices.Concat(names, n.Aliases), strings.ToLower)
		if definition := field[object](s.Resources["networks"], n.Key); !n.External {
			isOpen := !field[bool](definition, "internal")
			e.Gateways = &Gateways{IPv4: isOpen && string(definition["enable_ipv4"]) != "false", IPv6: isOpen && field[bool](definition, "enable_ipv6")}
		}
		all = append(all, e)
	}
	return slices.DeleteFunc(all, func(e Endpoint) bool { return !HasDNS(e.Network) })
}

// HasDNS reports whether containers on a network find each other by name.
func HasDNS(network string) bool {
	return network != "bridge" && network != "host" && network != "none"
}

// settingsText returns the places in which a service may be told the names of its servers.
func (s Service) settingsText() string {
	const maxFile, maxFiles = 64 << 10, 256 << 10 // bytes
	lines := []string{strings.Join(slices.Concat(get[[]string](s, "entrypoint"), get[[]string](s, "command")), " ")}
	for name, value := range s.Environment() {
		lines = append(lines, name+"="+value)
	}
	for _, config := range s.Resources["configs"] {
		lines = append(lines, field[string](decode[object](config), "content"))
	}
	size := 0
	for _, f := range s.Files {
		isProse := strings.Contains(path.Base(f.Path), "compose") || path.Ext(f.Path) == ".md"
		if len(f.Data) <= min(maxFile, maxFiles-size) && !isProse {
			size += len(f.Data)
			lines = append(lines, string(f.Data))
		}
	}
	return strings.Join(lines, "\n")
}

// HostsIn returns the names that a text gives as hosts: with a port, in a URL, or as the value of a setting for a host.
func HostsIn(text string) (hosts []string) {
	const (
		name       = `([a-z0-9][\w.-]*)`
		end        = `(?:$|[\s/?,;)"'\]}<$])`
		lowestPort = 53 // "postgres:17" is an image
	)
	text = strings.ToLower(text)
	for _, match := range regexp.MustCompile(name+`:(\d{2,5})`+end).FindAllStringSubmatch(text, -1) {
		if port, _ := strconv.Atoi(match[2]); port >= lowestPort { // it has only digits
			hosts = append(hosts, match[1])
		}
	}
	inURL := `://(?:[^\s/@]*@)?` + name + end
	asSetting := `(?:(?:host|hostname|server|addr|address)["']? *[=:] *["']?|\s(?:-h|--host) )` + name + end
	for _, pattern := range []string{inURL, asSetting} {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			hosts = append(hosts, match[1])
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// RoleOf guesses a role from a name, an image without its tag, and the keys of labels and variables.
func RoleOf(name, image string, keys []string) Role {
	databases := strings.Fields("db database postgres postgresql postgis pgvector timescaledb mysql mariadb mongo mongodb redis valkey " +
		"memcached rabbitmq elasticsearch opensearch clickhouse-server influxdb minio")
	isForProxy := func(key string) bool {
		return strings.HasPrefix(key, "traefik.http.") || strings.HasPrefix(key, "traefik.frontend.") || strings.HasPrefix(key, "caddy") || key == "VIRTUAL_HOST"
	}
	switch {
	case slices.Contains(databases, name), slices.Contains(databases, path.Base(image)):
		return DatabaseRole
	case slices.Contains([]string{"web", "www", "app", "frontend", "nginx"}, name), slices.ContainsFunc(keys, isForProxy):
		return SiteRole
	}
	return ""
}
