package config

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// file reads etcd's YAML. Its keys are the names of the options; some stand in sections.
func (r *reader) file(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("cannot read the options: %w", err)
	}
	if err := r.yaml(text); err != nil {
		return fmt.Errorf("cannot read the config file %s: %w", path, err)
	}
	return nil
}

func (r *reader) yaml(text []byte) error {
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return err
	}
	if len(document.Content) == 0 {
		return nil // an empty file
	}
	if document.Content[0].Kind != yaml.MappingNode {
		return errors.New("expected lines like 'name: value'")
	}
	return r.section("", document.Content[0])
}

// section reads the keys of a section, whose options begin with prefix.
func (r *reader) section(prefix string, section *yaml.Node) error {
	for i := 0; i+1 < len(section.Content); i += 2 {
		key, value := section.Content[i], section.Content[i+1]
		if value.Kind == yaml.AliasNode {
			return fmt.Errorf("line %d: YAML aliases are not supported for %s: write the value", value.Line, key.Value)
		}
		if value.Kind == yaml.MappingNode {
			if err := r.section(sectionPrefix(prefix, key.Value), value); err != nil {
				return err
			}
			continue
		}
		o, ok := r.find(nameOfKey(prefix + key.Value))
		if !ok {
			r.warn("line %d: %s has no effect: there is no such option", key.Line, key.Value)
			continue
		}
		text := plain(o, value)
		if text == "" {
			continue // the default
		}
		if err := r.give(o, text); err != nil {
			return fmt.Errorf("line %d: invalid value %q for %s: %w", value.Line, text, key.Value, err)
		}
	}
	return nil
}

func sectionPrefix(outer, name string) string {
	switch name {
	case "client-transport-security":
		return ""
	case "peer-transport-security":
		return "peer-"
	case "socket-options":
		return "socket-"
	case "discovery-config":
		return "discovery-"
	}
	return outer // such as 'secure' in discovery-config
}

func nameOfKey(key string) string {
	switch key {
	case "allowed-cn", "allowed-hostname":
		return "client-cert-" + key
	case "peer-allowed-cn", "peer-allowed-hostname":
		return strings.Replace(key, "peer-", "peer-cert-", 1)
	case "discovery-username":
		return "discovery-user"
	}
	return key
}

// plain returns a value as it would stand on the command line.
func plain(o Option, value *yaml.Node) string {
	if value.Kind == yaml.SequenceNode {
		all := lists.Map(value.Content, func(one *yaml.Node) string { return one.Value })
		return strings.Join(all, ",")
	}
	if value.Tag == "!!null" {
		return ""
	}
	if _, ok := o.value.(*time.Duration); ok && value.Tag == "!!int" {
		return value.Value + "ns" // as etcd counts them
	}
	return value.Value
}
