package runner

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// inputsLabel changes with what a service depends on and Compose does not see, so that Compose replaces its containers.
const inputsLabel = project.GroupLabel + ".inputs"

// A service is one that the node is assigned.
type service struct {
	project.Service
	hasSchedule       bool
	changed, balanced bool
	consent           project.Consent
	isOutline         bool     // its files have hashes in the place of their content
	imageID           string   // if the node has the image
	declared          []string // the image's VOLUMEs
	owners            map[string]project.Owner
}

func newService(s project.Service) service {
	one := service{Service: s, owners: s.Owners(), hasSchedule: s.Tasks().Job != nil}
	delete(one.Definition, project.TasksKey)  // which has the password of its backups
	delete(one.Definition, project.OwnersKey) // other owners are no reason to restart it
	if len(s.Images) > 0 {
		one.declared = s.Images[0].Volumes
	}
	return one
}

type object = map[string]json.RawMessage

// field returns the zero value for a key that is absent.
func field[T any](o object, key string) (value T) {
	_ = json.Unmarshal(o[key], &value) // the reader has written it
	return value
}

func encode[T any](value T) json.RawMessage {
	text, _ := json.Marshal(value) // it has only maps, lists and strings
	return text
}

// render returns the compose.yaml of the services that a node runs.
func render(l project.Local, document string, services []service) []byte {
	model := map[string]object{"services": {}, "networks": {}, "volumes": {}, "configs": {}, "secrets": {}}
	// The first services are those of the newer revision, whose resources win.
	for _, s := range slices.Backward(services) {
		for kind, resources := range s.Resources {
			maps.Copy(model[kind], resources)
		}
		for key, name := range s.Secrets {
			model["secrets"][key] = encode(map[string]string{"file": secretPath(l, name)})
		}
		model["services"][s.Name] = encode(s.definition(l.Group, document, services))
	}
	top := object{"name": encode(l.Group)}
	for kind, all := range model {
		top[kind] = encode(all)
	}
	text, _ := json.MarshalIndent(top, "", "  ") // it is JSON already
	return append(asYAML(text), '\n')
}

// asYAML escapes the characters that JSON allows and YAML does not, and those that Compose would expand again.
func asYAML(text []byte) []byte {
	var escaped bytes.Buffer
	for _, r := range string(text) {
		switch {
		case r == '$':
			escaped.WriteString("$$")
		case r >= 0x7f && r <= 0x9f, r == 0xfeff, r == 0xfffe, r == 0xffff:
			_, _ = fmt.Fprintf(&escaped, `\u%04x`, r)
		default:
			escaped.WriteRune(r)
		}
	}
	return escaped.Bytes()
}

func secretPath(l project.Local, name string) string {
	return filepath.Join(l.Root, local.SecretsDir, name)
}

// contents returns those of a service's files, secrets and configs.
func (s service) contents() []byte {
	return slices.Concat(encode(s.Files), encode(s.Variables), encode(s.Secrets), encode(s.Resources["configs"]))
}

func (s service) definition(group, document string, all []service) object {
	d := maps.Clone(s.Definition)
	find := func(name string) int { return slices.IndexFunc(all, func(o service) bool { return o.Name == name }) }
	inputs := sha256.New()
	inputs.Write(s.contents())
	if s.Once {
		inputs.Write([]byte(document))
	}

	// The rollout has waited for what runs on other nodes.
	dependencies := field[map[string]object](d, "depends_on")
	for _, name := range slices.Sorted(maps.Keys(dependencies)) {
		if at := find(name); at < 0 {
			delete(dependencies, name)
		} else if field[bool](dependencies[name], "restart") {
			inputs.Write(slices.Concat(encode(all[at].Definition), all[at].contents()))
		}
	}
	if dependencies != nil {
		d["depends_on"] = encode(dependencies)
	}
	if links := field[[]string](d, "links"); links != nil {
		d["links"] = encode(slices.DeleteFunc(links, func(link string) bool {
			name, _, _ := strings.Cut(link, ":")
			return find(name) < 0
		}))
	}

	labels := map[string]string{project.GroupLabel: group, inputsLabel: fmt.Sprintf("%.8x", inputs.Sum(nil))}
	maps.Copy(labels, field[map[string]string](d, "labels"))
	if s.Completes {
		labels[project.CompletesLabel] = "true"
	}
	if len(s.Secrets) > 0 {
		labels[project.SecretsLabel] = strings.Join(slices.Sorted(maps.Values(s.Secrets)), ",")
	}
	if s.Lock != nil {
		// Only its unit may start it.
		labels[project.LockLabel], d["restart"] = s.Lock.Name, encode("no")
	}
	if deploy := field[object](d, "deploy"); deploy != nil {
		delete(deploy, "placement") // other constraints are no reason to restart it
		if s.Lock != nil {
			delete(deploy, "restart_policy")
		}
		d["deploy"] = encode(deploy)
	}
	d["labels"], d["pull_policy"] = encode(labels), encode("never")
	if networks := s.networks(group); len(networks) > 0 {
		d["networks"] = encode(networks)
	}
	return d
}

// networks adds the aliases by which boxd's DNS finds the group's services on other nodes.
func (s service) networks(group string) map[string]object {
	networks := field[map[string]object](s.Definition, "networks")
	for name, settings := range networks {
		if settings == nil {
			settings = object{}
		}
		aliases := append(field[[]string](settings, "aliases"), group+".group.corebox")
		if s.balanced {
			aliases = append(aliases, s.Name+".balanced.corebox")
		}
		settings["aliases"], networks[name] = encode(aliases), settings
	}
	return networks
}
