package project

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// This file has the accessors for Compose's simple keys. Each returns the zero value if its key is absent.

// ContainerName returns container_name.
func (s Service) ContainerName() string { return get[string](s, "container_name") }

// Environment returns a new map, never nil, with the variables of the Definition. It lacks the service's Variables.
func (s Service) Environment() map[string]string {
	values := map[string]string{}
	maps.Copy(values, get[map[string]string](s, "environment"))
	return values
}

// NamesHost reports whether a service's variables, command or files have a name where a host could stand.
func (s Service) NamesHost(name string) bool {
	host := regexp.MustCompile(`(?:[\s"=@]|//)` + regexp.QuoteMeta(name) + `(?::\d|[/";])`)
	inFile := slices.ContainsFunc(s.Files, func(f File) bool { return len(f.Data) <= 64<<10 && host.Match(f.Data) })
	return inFile || host.Match(s.Definition["environment"]) || host.Match(s.Definition["command"])
}

// A Healthcheck is what a Compose file says of a service's health check. Without a Test, the image's check applies.
type Healthcheck struct {
	Test    []string
	Disable bool

	Interval    string
	StartPeriod string `json:"start_period"`
	Retries     int
}

// Allowance returns about how long the check may fail before a new container counts as unhealthy.
func (h Healthcheck) Allowance() time.Duration {
	interval, _ := time.ParseDuration(h.Interval) // most are not given
	startPeriod, _ := time.ParseDuration(h.StartPeriod)
	const longest = 24 * time.Hour // so that the product does not overflow
	return startPeriod + time.Duration(min(cmp.Or(h.Retries, 3), 100_000))*min(cmp.Or(interval, 30*time.Second), longest)
}

// Healthcheck returns healthcheck.
func (s Service) Healthcheck() Healthcheck { return get[Healthcheck](s, "healthcheck") }

// HasHealthcheck is also true for a disabled check. For an outline, see Summary.
func (s Service) HasHealthcheck() bool { return s.has("healthcheck") }

// HasPreStart reports whether a start runs hooks first, so that a start which fails may have changed data.
func (s Service) HasPreStart() bool { return s.has("pre_start") }

// HasPostStart reports whether hooks run in a container after each start that the node makes.
func (s Service) HasPostStart() bool { return s.has("post_start") }

// HasRestartPolicy reports whether the service has restart or deploy.restart_policy, with any value.
func (s Service) HasRestartPolicy() bool {
	return s.has("restart") || get[object](s, "deploy")["restart_policy"] != nil
}

// IsGlobal reports whether deploy.mode is global.
func (s Service) IsGlobal() bool { return get[struct{ Mode string }](s, "deploy").Mode == "global" }

// LogDriver returns logging.driver.
func (s Service) LogDriver() string { return get[struct{ Driver string }](s, "logging").Driver }

// Devices returns the node's paths among the service's devices.
func (s Service) Devices() (paths []string) {
	for _, device := range get[[]struct{ Source string }](s, "devices") {
		if path.IsAbs(device.Source) { // the other kind is a CDI name
			paths = append(paths, device.Source)
		}
	}
	return paths
}

// A Dependency is an item of depends_on.
type Dependency struct {
	Name, Condition   string
	Required, Restart bool
}

// NeedsHealth reports whether the dependency must pass its health check first.
func (d Dependency) NeedsHealth() bool { return d.Condition == "service_healthy" }

// Dependencies returns depends_on, sorted by name.
func (s Service) Dependencies() (all []Dependency) {
	byName := get[map[string]Dependency](s, "depends_on")
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		dependency := byName[name]
		dependency.Name = name
		all = append(all, dependency)
	}
	return all
}

// Hosts returns the services whose namespaces or volumes the service uses.
func (s Service) Hosts() (hosts []string) {
	for _, key := range []string{"network_mode", "ipc", "pid"} {
		if host, isService := strings.CutPrefix(get[string](s, key), servicePrefix); isService {
			hosts = append(hosts, host)
		}
	}
	for _, from := range s.VolumesFrom() {
		if host, _, _ := strings.Cut(from, ":"); host != "container" {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// servicePrefix begins the mode of a namespace that belongs to another service.
const servicePrefix = "service:"

// ImageReference returns the image that Compose is told to run.
func (s Service) ImageReference() string { return get[string](s, "image") }

// WithImageReference leaves the service's Images as they are.
func (s Service) WithImageReference(name string) Service { return s.with("image", encode(name)) }

// WithImageOf returns the service with the image of another service.
func (s Service) WithImageOf(other Service) Service {
	s.Images = slices.Concat(other.Images[:1], s.Images[1:])
	return s.keysFrom(other, "image")
}

// WithCommandOf returns the service with the entrypoint and the command of another service.
func (s Service) WithCommandOf(other Service) Service {
	return s.keysFrom(other, "entrypoint", "command")
}

// WithOtherImages replaces the images of the service's hooks, and then the images that it mounts.
func (s Service) WithOtherImages(replace func(name string) (string, error)) (Service, error) {
	for _, list := range [][2]string{{"pre_start", "image"}, {"volumes", "source"}} {
		key, imageKey := list[0], list[1]
		var items []object
		if json.Unmarshal(s.Definition[key], &items) != nil { // it is absent
			continue
		}
		for _, item := range items {
			var name string
			isImage := key == "pre_start" || field[string](item, "type") == "image"
			if !isImage || json.Unmarshal(item[imageKey], &name) != nil {
				continue
			}
			name, err := replace(name)
			if err != nil {
				return s, err
			}
			item[imageKey] = encode(name)
		}
		s = s.with(key, encode(items))
	}
	return s, nil
}
