package spec

import (
	"encoding/json"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// An Object is a mapping of a Compose file.
type Object = map[string]json.RawMessage

// Field returns the zero value for a key that is absent.
func Field[T any](o Object, key string) (value T) {
	_ = json.Unmarshal(o[key], &value) // the reader has written it
	return value
}

// Encode takes a value that has only maps, lists, numbers and strings.
func Encode[T any](value T) json.RawMessage {
	text, _ := json.Marshal(value) // those always encode
	return text
}

// Decode takes a part or its outline.
func Decode(part project.Service) Service {
	summary, d := part.Summary(), maps.Clone(part.Definition)
	s := Service{
		Service: &part, Digest: summary.Digest, Settings: summary.Settings, Image: Image{Name: Field[string](d, "image")}, Replicas: part.Scale(), Order: orderOf(part),
		NetworkMode: Field[string](d, "network_mode"), ContainerName: Field[string](d, "container_name"), Ports: Field[[]Port](d, "ports"),
		Hosts: hostsOf(d), Networks: networksOf(part), FileOwners: part.Owners(), NamedTargets: strings.Split(summary.NamedTargets, "\n"),
		HasHealthcheck: summary.Healthcheck, HasLinks: d["links"] != nil, HasSchedule: part.Tasks().Job != nil,
		Command: summary.Command, Exposed: Field[[]string](d, "expose"),
	}
	delete(d, project.TasksKey)  // which has the password of its backups
	delete(d, project.OwnersKey) // other owners are no reason to restart it
	part.Definition = d

	dependencies := Field[map[string]Dependency](d, "depends_on")
	for _, name := range slices.Sorted(maps.Keys(dependencies)) {
		dependency := dependencies[name]
		dependency.Name = name
		s.Dependencies = append(s.Dependencies, dependency)
	}
	for _, key := range slices.Sorted(maps.Keys(part.Resources["volumes"])) {
		s.Volumes = append(s.Volumes, s.Volume(key))
	}
	for _, device := range Field[[]struct{ Source string }](d, "devices") {
		if path.IsAbs(device.Source) { // the other kind is a CDI name
			s.Devices = append(s.Devices, device.Source)
		}
	}
	return s
}

func orderOf(part project.Service) Order {
	parallelism := part.UpdateConfig().Parallelism
	switch {
	case part.StartsFirst():
		return StartFirst
	case part.Scale() < 2, parallelism != nil && *parallelism == 0:
		return AtOnce
	}
	return OneByOne
}

func hostsOf(d Object) (hosts []string) {
	for _, key := range []string{"network_mode", "ipc", "pid"} {
		if host, isService := strings.CutPrefix(Field[string](d, key), "service:"); isService {
			hosts = append(hosts, host)
		}
	}
	for _, from := range Field[[]string](d, "volumes_from") {
		if host, _, _ := strings.Cut(from, ":"); host != "container" {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

func networksOf(part project.Service) (networks []Network) {
	all, settings := part.Resources["networks"], Field[map[string]Object](part.Definition, "networks")
	for _, key := range slices.Sorted(maps.Keys(all)) {
		definition := Field[Object](all, key)
		var subnets []netip.Prefix
		for _, config := range Field[[]Object](Field[Object](definition, "ipam"), "config") {
			if subnet, err := netip.ParsePrefix(Field[string](config, "subnet")); err == nil {
				subnets = append(subnets, subnet)
			}
		}
		hasIPv4 := slices.ContainsFunc(subnets, func(p netip.Prefix) bool { return p.Addr().Is4() })
		networks = append(networks, Network{
			Subnets: subnets, NeedsSubnet: !hasIPv4 && string(definition["enable_ipv4"]) != "false",
			Resource: Field[Resource](all, key), Key: key, Aliases: Field[[]string](settings[key], "aliases"),
			HasOptions: len(definition) > 2, // beyond its name and an empty ipam
			HasAddress: settings[key]["ipv4_address"] != nil || settings[key]["ipv6_address"] != nil,
		})
	}
	return networks
}

// Volume returns one by its key in the Compose file.
func (s Service) Volume(key string) Resource { return Field[Resource](s.Resources["volumes"], key) }

// FilesPrefix begins the source of a relative bind mount in a definition.
const FilesPrefix = "./" + project.FilesDir + "/"

// A VolumeEntry is an item of a definition's volumes.
type VolumeEntry struct {
	Type     string `json:"type"`
	Source   string `json:"source,omitempty"`
	Target   string `json:"target"`
	ReadOnly bool   `json:"read_only,omitempty"`
	Volume   struct {
		Subpath string `json:"subpath,omitempty"`
	} `json:"volume,omitzero"`
	Bind struct {
		CreateHostPath         *bool `json:"create_host_path"`
		Propagation, Recursive string
	} `json:"bind,omitzero"`
}

// VolumeEntries returns them as the Compose file has them.
func (s Service) VolumeEntries() []VolumeEntry { return Field[[]VolumeEntry](s.Definition, "volumes") }

// CreatesSource reports whether Compose lets the engine make a missing source.
func (e VolumeEntry) CreatesSource() bool {
	mayCreate := e.Bind.CreateHostPath == nil || *e.Bind.CreateHostPath
	return mayCreate && e.Bind.Propagation == "" && e.Bind.Recursive == ""
}
