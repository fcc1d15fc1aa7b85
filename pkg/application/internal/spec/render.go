package spec

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// What this file renders decides Compose's config hashes. Any change to it restarts the containers of earlier releases.

// ComposeFile is the file in a group's directory that has what Render returns.
const ComposeFile = "compose.yaml"

// inputsLabel changes with what a service depends on and Compose does not see, so that Compose replaces its containers.
const inputsLabel = project.GroupLabel + ".inputs"

// Render returns the compose.yaml of the services that a node runs.
func Render(group, secretsDir string, r Request) []byte {
	var services []Service
	for _, s := range r.Services {
		services = append(services, s.asDefined())
	}
	model := map[string]Object{"services": {}, "networks": {}, "volumes": {}, "configs": {}, "secrets": {}}
	// The first services are those of the newer revision, whose resources win.
	for _, s := range slices.Backward(services) {
		for kind, resources := range s.Resources {
			maps.Copy(model[kind], resources)
		}
		for key, name := range s.Secrets {
			model["secrets"][key] = Encode(map[string]string{"file": path.Join(secretsDir, name)})
		}
		model["services"][s.Name] = Encode(s.definition(group, r.Document, services))
	}
	top := Object{"name": Encode(group)}
	for kind, all := range model {
		top[kind] = Encode(all)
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

// contents returns those of a service's files, secrets and configs.
func (s Service) contents() []byte {
	return slices.Concat(Encode(s.Files), Encode(s.Variables), Encode(s.Secrets), Encode(s.Resources["configs"]))
}

func (s Service) definition(group, document string, all []Service) Object {
	d := maps.Clone(s.Definition)
	find := func(name string) int { return slices.IndexFunc(all, func(o Service) bool { return o.Name == name }) }
	inputs := sha256.New()
	inputs.Write(s.contents())
	if s.Once {
		inputs.Write([]byte(document))
	}

	// The rollout has waited for what runs on other nodes.
	dependencies := Field[map[string]Object](d, "depends_on")
	for _, name := range slices.Sorted(maps.Keys(dependencies)) {
		if at := find(name); at < 0 {
			delete(dependencies, name)
		} else if Field[bool](dependencies[name], "restart") {
			inputs.Write(slices.Concat(Encode(all[at].Definition), all[at].contents()))
		}
	}
	if dependencies != nil {
		d["depends_on"] = Encode(dependencies)
	}
	if links := Field[[]string](d, "links"); links != nil {
		d["links"] = Encode(slices.DeleteFunc(links, func(link string) bool {
			name, _, _ := strings.Cut(link, ":")
			return find(name) < 0
		}))
	}

	labels := map[string]string{project.GroupLabel: group, inputsLabel: fmt.Sprintf("%.8x", inputs.Sum(nil))}
	maps.Copy(labels, Field[map[string]string](d, "labels"))
	if s.Completes {
		labels[project.CompletesLabel] = "true"
	}
	if len(s.Secrets) > 0 {
		labels[project.SecretsLabel] = strings.Join(slices.Sorted(maps.Values(s.Secrets)), ",")
	}
	if s.Lock != nil {
		// Only its unit may start it.
		labels[project.LockLabel], d["restart"] = s.Lock.Name, Encode("no")
	}
	if deploy := Field[Object](d, "deploy"); deploy != nil {
		delete(deploy, "placement") // other constraints are no reason to restart it
		if s.Lock != nil {
			delete(deploy, "restart_policy")
		}
		d["deploy"] = Encode(deploy)
	}
	d["labels"], d["pull_policy"] = Encode(labels), Encode("never")
	if networks := s.networks(group); len(networks) > 0 {
		d["networks"] = Encode(networks)
	}
	return d
}

// networks adds the aliases by which boxd's DNS finds the group's services on other nodes.
func (s Service) networks(group string) map[string]Object {
	networks := Field[map[string]Object](s.Definition, "networks")
	for name, settings := range networks {
		if settings == nil {
			settings = Object{}
		}
		aliases := append([]string{}, Field[[]string](settings, "aliases")...)
		if len(s.Detours()) == 0 { // otherwise only a boxd that knows the detours adds it
			aliases = append(aliases, group+".group.corebox")
		}
		if s.Balanced {
			aliases = append(aliases, s.Name+".balanced.corebox")
		}
		settings["aliases"], networks[name] = Encode(aliases), settings
	}
	return networks
}

// asDefined returns a service whose definition has the image and the mounts that a plan has given it.
func (s Service) asDefined() Service {
	part := *s.Service
	part.Definition, part.Resources = maps.Clone(part.Definition), map[string]Object{}
	maps.Copy(part.Resources, s.Resources)
	s.Service = &part
	s.Definition["image"] = Encode(s.Image.Name)
	for _, p := range s.Redirected {
		entry := VolumeEntry{Type: "volume", Target: p.Target, ReadOnly: p.ReadOnly}
		switch {
		case p.IsAnonymous():
		case p.Volume != "":
			entry.Source, entry.Volume.Subpath = "kept."+p.Volume, p.Subpath
			volumes := Object{entry.Source: Encode(Resource{Name: p.Volume, External: true})}
			maps.Copy(volumes, s.Resources["volumes"])
			s.Resources["volumes"] = volumes
		case p.Shipped != "":
			entry.Type, entry.Source = "bind", FilesPrefix+p.Shipped
		default:
			entry.Type, entry.Source = "bind", path.Join(p.Source, p.Subpath)
		}
		entries := slices.DeleteFunc(Field[[]Object](s.Definition, "volumes"), func(o Object) bool { return path.Clean(Field[string](o, "target")) == p.Target })
		s.Definition["volumes"] = Encode(append(entries, Field[Object](Object{"": Encode(entry)}, "")))
		if tmpfs := Field[[]string](s.Definition, "tmpfs"); tmpfs != nil {
			s.Definition["tmpfs"] = Encode(slices.DeleteFunc(tmpfs, func(t string) bool { return strings.HasPrefix(t+":", p.Target+":") }))
		}
	}
	return s
}
