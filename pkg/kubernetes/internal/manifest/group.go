package manifest

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

// Group returns the config of the group, given the one in effect or nil. What an operator has added
// stays. With keepPrograms, so do the programs that kubernetes.bu downloads: the kubelet needs them
// until the agent has its own.
func Group(current []byte, keepPrograms bool) ([]byte, error) {
	text, err := files.ReadFile("files/group.bu")
	if err != nil {
		return nil, err
	}
	ours, err := parse(text)
	if err != nil {
		return nil, err
	}
	if current == nil {
		current = text
	}
	config, err := parse(current)
	if err != nil {
		return nil, fmt.Errorf("cannot read the config of the group %s: %w", plan.Label, err)
	}
	stays := func(name string) bool {
		isProgram := slices.Contains([]string{"/opt/bin/kubeadm", "/opt/bin/kubectl", "/opt/bin/kubelet"}, name)
		keptProgram := isProgram && keepPrograms
		return keptProgram || name == "/etc/kubernetes/resolv.conf" // it may have search domains
	}
	present, dropped := names(config), slices.Concat(replaced(), names(ours))
	for i, list := range lists(config) {
		list.Content = slices.DeleteFunc(list.Content, func(entry *yaml.Node) bool {
			return slices.Contains(dropped, name(entry)) && !stays(name(entry))
		})
		for _, entry := range lists(ours)[i].Content {
			if !slices.Contains(present, name(entry)) || !stays(name(entry)) {
				list.Content = append(list.Content, entry)
			}
		}
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err := encoder.Encode(config); err != nil {
		return nil, err
	}
	return out.Bytes(), encoder.Close()
}

// ScriptedVersion returns the kubelet's version if a group's config is kubernetes.bu.
func ScriptedVersion(text []byte) (plan.Version, error) {
	config, err := parse(text)
	if err != nil {
		return plan.Version{}, err
	}
	if !slices.Contains(names(config), "kubernetes-join.service") {
		return plan.Version{}, errors.New("it is not kubernetes.bu")
	}
	found := regexp.MustCompile(`source: \S*/(v1\.\d+\.\d+)/\S*kubelet\b`).FindSubmatch(text)
	if found == nil {
		return plan.Version{}, nil
	}
	return plan.ParseVersion(string(found[1]))
}

// parse returns the top mapping of a Butane config.
func parse(text []byte) (*yaml.Node, error) {
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, err
	}
	if len(document.Content) != 1 || lookup(document.Content[0], "variant") == nil {
		return nil, errors.New("it is not Butane without local files")
	}
	return document.Content[0], nil
}

func lookup(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; mapping.Kind == yaml.MappingNode && i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return nil
}

// child returns the value of a key, which it adds if it is missing or null.
func child(mapping *yaml.Node, key string, kind yaml.Kind) *yaml.Node {
	value := lookup(mapping, key)
	if value == nil {
		value = new(yaml.Node)
		mapping.Content = append(mapping.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, value)
	}
	if value.Kind != kind {
		*value = yaml.Node{Kind: kind}
	}
	return value
}

// lists returns a config's directories, links, files and units.
func lists(config *yaml.Node) []*yaml.Node {
	storage, systemd := child(config, "storage", yaml.MappingNode), child(config, "systemd", yaml.MappingNode)
	return []*yaml.Node{
		child(storage, "directories", yaml.SequenceNode), child(storage, "links", yaml.SequenceNode),
		child(storage, "files", yaml.SequenceNode), child(systemd, "units", yaml.SequenceNode),
	}
}

func name(entry *yaml.Node) string {
	for _, key := range []string{"path", "name"} {
		if value := lookup(entry, key); value != nil {
			return value.Value
		}
	}
	return ""
}

func names(config *yaml.Node) (all []string) {
	for _, list := range lists(config) {
		for _, entry := range list.Content {
			all = append(all, name(entry))
		}
	}
	return all
}
