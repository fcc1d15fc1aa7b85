package project

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/codec"
)

// This file hands services back to Compose's library. What it renders decides Compose's config hashes, so any change to it
// restarts the containers of earlier releases.

// inputsLabel changes with what a service depends on and Compose does not see, so that Compose replaces its containers.
const inputsLabel = GroupLabel + ".inputs"

// Render returns the Compose file for the services that a node runs of a document. balanced names the services whose Entry says so.
func Render(group, secretsDir, document string, services []Service, balanced []string) []byte {
	model := map[string]object{"services": {}, "networks": {}, "volumes": {}, "configs": {}, "secrets": {}}
	// The first services belong to the newer revision, whose resources win.
	for _, s := range slices.Backward(services) {
		for kind, resources := range s.Resources {
			maps.Copy(model[kind], resources)
		}
		for key, name := range s.Secrets {
			model["secrets"][key] = encode(map[string]string{"file": path.Join(secretsDir, name)})
		}
		model["services"][s.Name] = encode(s.rendered(group, document, services, slices.Contains(balanced, s.Name)))
	}
	top := object{"name": encode(group)}
	for kind, all := range model {
		top[kind] = encode(all)
	}
	text, _ := json.MarshalIndent(top, "", "  ") // it is JSON already
	return append(asYAML(text), '\n')
}

// asYAML escapes the characters that JSON allows and YAML does not, and the dollar signs that Compose would expand again.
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

// contents returns the contents of a service's files, secrets and configs.
func (s Service) contents() []byte {
	return slices.Concat(encode(s.Files), encode(s.Variables), encode(s.Secrets), encode(s.Resources["configs"]))
}

func (s Service) rendered(group, document string, all []Service, isBalanced bool) object {
	d := maps.Clone(s.Definition)
	find := func(name string) int { return slices.IndexFunc(all, func(o Service) bool { return o.Name == name }) }
	inputs := sha256.New()
	inputs.Write(s.contents())
	if settings := s.restarting(codec.Containers, nil); len(settings) > 0 {
		inputs.Write(encode(settings))
	}
	if s.Once {
		inputs.Write([]byte(document))
	}

	// The rollout has waited for what runs on other nodes.
	dependencies := field[map[string]object](d, "depends_on")
	for _, name := range slices.Sorted(maps.Keys(dependencies)) {
		if at := find(name); at < 0 {
			delete(dependencies, name)
		} else if field[bool](dependencies[name], "restart") {
			other := all[at]
			inputs.Write(slices.Concat(encode(other.restarting(codec.Dependents, other.Definition)), other.contents()))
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

	labels := map[string]string{GroupLabel: group, inputsLabel: fmt.Sprintf("%.8x", inputs.Sum(nil))}
	maps.Copy(labels, field[map[string]string](d, "labels"))
	if s.Completes {
		labels[CompletesLabel] = "true"
	}
	if len(s.Secrets) > 0 {
		labels[SecretsLabel] = strings.Join(slices.Sorted(maps.Values(s.Secrets)), ",")
	}
	if s.Lock != nil {
		// Only its unit may start it.
		labels[LockLabel], d["restart"] = s.Lock.Name, encode("no")
	}
	if deploy := field[object](d, "deploy"); deploy != nil {
		delete(deploy, "placement") // other constraints are no reason to restart it
		if s.Lock != nil {
			delete(deploy, "restart_policy")
		}
		d["deploy"] = encode(deploy)
	}
	d["labels"], d["pull_policy"] = encode(labels), encode("never")
	if networks := s.aliasedNetworks(group, isBalanced); len(networks) > 0 {
		d["networks"] = encode(networks)
	}
	return d
}

// aliasedNetworks adds the aliases by which boxd's DNS finds the group's services on other nodes.
func (s Service) aliasedNetworks(group string, isBalanced bool) map[string]object {
	networks := get[map[string]object](s, "networks")
	for name, settings := range networks {
		if settings == nil {
			settings = object{}
		}
		aliases := append([]string{}, field[[]string](settings, "aliases")...)
		if len(s.Detours()) == 0 { // otherwise only a boxd that knows the detours adds it
			aliases = append(aliases, group+".group.corebox")
		}
		if isBalanced {
			aliases = append(aliases, s.Name+".balanced.corebox")
		}
		settings["aliases"], networks[name] = encode(aliases), settings
	}
	return networks
}

// A Mapping is a whole network or volume, for Compose's loader to convert.
type Mapping = map[string]any

// Mappings returns the resources of a kind, such as "volumes", by their keys in the Compose file.
func (r Resources) Mappings(kind string) map[string]Mapping {
	return decode[map[string]Mapping](encode(r[kind]))
}
