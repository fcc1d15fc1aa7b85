//go:build full

package application

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A service is what the operator has written about one program, by the keys of the step "edit".
type service map[string]string

// choices has the values of each key. The empty one is written "-".
func choices() map[string][]string {
	return map[string][]string{
		"suffix":    {"", "2", "3"}, // of its name
		"place":     {"", "node1", "node2", "node3", "label"},
		"mount":     {"", "volume-a", "volume-b", "dir-a", "dir-b", "anonymous"},
		"standby":   {"", "yes"},
		"user":      {"", "1000:1000"},
		"shared":    {"", "yes"}, // it is also on the network that both projects use
		"stop":      {"", "3s", "200s"},
		"tag":       {"", "one"}, // of the same image
		"version":   {"", "2", "3"},
		"format":    {"", "2", "3"}, // of the data that its image writes
		"after":     {"", "yes"},    // it depends on the first program of its project
		"migration": {"", "yes"},
		"reader":    {"", "yes"}, // another service reads its directory
	}
}

func programs() []string { return []string{"db", "web", "worker", "store", "site", "mailer"} }

func projectOf(program string) string {
	return []string{"shop", "blog"}[slices.Index(programs(), program)/3]
}

// fresh returns a program's service as it is first written.
func fresh(program string) service {
	return map[string]service{
		"db": {"place": "node1", "mount": "volume-a"}, "web": {"shared": "yes"}, "worker": {"standby": "yes"},
		"store": {"place": "label", "mount": "dir-a"}, "site": {"shared": "yes", "place": "node2"}, "mailer": {"place": "node3"},
	}[program]
}

func portOf(program string) string { return strconv.Itoa(7000 + slices.Index(programs(), program)) }

func (s service) kind() string {
	switch {
	case s["mount"] != "":
		return "data"
	case s["standby"] != "":
		return "standby"
	}
	return "plain"
}

// A file is a version of a project.
type file struct {
	project  string
	services map[string]service // by program
	mtu      string             // of the shared network, which is the shop's
	bad      map[string]string  // by program, how it fails
	litter   bool               // its data directories have the records of a local test
}

func (f file) clone() file {
	services := map[string]service{}
	for program, s := range f.services {
		services[program] = maps.Clone(s)
	}
	return file{project: f.project, services: services, mtu: f.mtu}
}

func (f file) name(program string) string { return program + f.services[program]["suffix"] }

func (f file) networks(program string) []string {
	if f.services[program]["shared"] != "" {
		return []string{"shared", f.project + "_default"}
	}
	return []string{f.project + "_default"}
}

// The types of a Compose file, as far as the operator uses it.
type (
	composeFile struct {
		Services map[string]composeService `json:"services"`
		Volumes  map[string]struct{}       `json:"volumes"`
		Networks map[string]composeNetwork `json:"networks"`
	}
	dependency struct {
		Condition string `json:"condition"`
	}
	composeNetwork struct {
		Name     string            `json:"name,omitempty"`
		External bool              `json:"external,omitempty"`
		Options  map[string]string `json:"driver_opts,omitempty"`
	}
	composeService struct {
		Image       string                `json:"image"`
		Restart     string                `json:"restart"`
		Command     []string              `json:"command,omitempty"`
		User        string                `json:"user,omitempty"`
		Stop        string                `json:"stop_grace_period,omitempty"`
		Environment map[string]string     `json:"environment"`
		Labels      map[string]string     `json:"labels,omitempty"`
		Volumes     []string              `json:"volumes"`
		Networks    []string              `json:"networks"`
		Ports       []string              `json:"ports,omitempty"`
		DependsOn   map[string]dependency `json:"depends_on,omitempty"`
		Healthcheck json.RawMessage       `json:"healthcheck,omitempty"`
		Deploy      json.RawMessage       `json:"deploy,omitempty"`
		Corebox     json.RawMessage       `json:"x-corebox,omitempty"`
	}
)

// compose returns the file for one host, whose recorders write nothing.
func (f file) compose() composeFile {
	c := composeFile{Services: map[string]composeService{}, Volumes: map[string]struct{}{}, Networks: map[string]composeNetwork{}}
	for program, s := range f.services {
		one := composeService{
			Image: "registry.test/recorder:1", Restart: "unless-stopped", User: s["user"], Stop: s["stop"],
			Environment: map[string]string{"VERSION": s["version"]}, Volumes: []string{"./conf:/conf:ro"}, Networks: []string{"default"},
		}
		if tag := cmp.Or(s["format"], s["tag"]); tag != "" {
			one.Image = "registry.test/recorder:" + tag
		}
		if s["shared"] != "" {
			one.Networks = append(one.Networks, "shared")
			c.Networks["shared"] = composeNetwork{Options: map[string]string{"com.docker.network.driver.mtu": f.mtu}}
		}
		switch source := program + "-" + s["mount"]; {
		case strings.HasPrefix(s["mount"], "volume"):
			one.Volumes, c.Volumes[source] = append(one.Volumes, source+":/data"), struct{}{}
		case strings.HasPrefix(s["mount"], "dir"):
			one.Volumes = append(one.Volumes, "./"+source+":/data")
		case s["mount"] != "":
			one.Volumes = append(one.Volumes, "/data")
		}
		c.Services[f.name(program)] = one
	}
	return c
}

// forCluster adds the places, the standbys and the journal.
func (f file) forCluster() composeFile {
	c := f.compose()
	if shared, used := c.Networks["shared"]; used && f.project == "shop" {
		c.Networks["shared"] = composeNetwork{Name: "shared", Options: shared.Options}
	} else if used {
		c.Networks["shared"] = composeNetwork{Name: "shared", External: true}
	}
	for program, s := range f.services {
		one := c.Services[f.name(program)]
		maps.Copy(one.Environment, map[string]string{"PROGRAM": program, "KIND": s.kind(), "PORT": portOf(program)})
		one.Labels = map[string]string{"program": program, "kind": s.kind(), "io.corebox.service.drain": "0s"}
		one.Ports, one.Volumes = []string{portOf(program) + ":" + portOf(program)}, append(one.Volumes, witnessDir+":/witness")
		switch s["place"] {
		case "":
		case "label":
			one.Deploy = []byte(`{"placement": {"constraints": ["node.labels.chosen == yes"]}}`)
		default:
			one.Deploy = []byte(`{"placement": {"constraints": ["node.hostname == ` + s["place"] + `"]}}`)
		}
		if s["backup"] != "" && s.kind() == "data" { // only TestOperatorWithData has that key
			one.Corebox = backupOf(program)
		}
		if s["standby"] != "" {
			one.Corebox = []byte(`{"standby": true, "ttl": "6s"}`)
		}
		one.DependsOn = f.addHelpers(c, program, one.Deploy)
		switch f.bad[program] {
		case "unhealthy": // it writes records until then
			one.Healthcheck = []byte(`{"test": ["CMD", "false"], "interval": "300ms", "retries": 1}`)
		case "absent":
			one.Command = []string{"/absent"}
		}
		c.Services[f.name(program)] = one
	}
	return c
}

func (s service) hasReader() bool { return s["reader"] != "" && strings.HasPrefix(s["mount"], "dir") }

// addHelpers adds a program's reader and migration, and returns what the program depends on.
func (f file) addHelpers(c composeFile, program string, place json.RawMessage) map[string]dependency {
	s, dependencies := f.services[program], map[string]dependency{}
	helper := func(verb, restart string, mounts ...string) composeService {
		return composeService{
			Image: "registry.test/recorder:1", Restart: restart, Command: []string{"recorder", verb}, Networks: []string{"default"}, Deploy: place,
			Environment: map[string]string{"PROGRAM": program}, Volumes: append(mounts, witnessDir+":/witness"),
		}
	}
	if s.hasReader() {
		c.Services[program+"reader"] = helper("read", "unless-stopped", "./"+program+"-"+s["mount"]+":/data:ro")
	}
	if s["migration"] != "" {
		c.Services[program+"migration"] = helper("migrate", "no")
		dependencies[program+"migration"] = dependency{"service_completed_successfully"}
	}
	first := programs()[slices.Index(programs(), program)/3*3]
	if s["after"] != "" && program != first && f.services[first] != nil {
		dependencies[f.name(first)] = dependency{"service_started"}
	}
	return dependencies
}

func (c composeFile) String() string {
	text, _ := json.MarshalIndent(c, "", " ") // its raw parts are constants
	return string(text)
}
