package cri

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"

	"github.com/containernetworking/cni/libcni"
)

// podNetwork returns the CNI network for new pods, or nil for the engine's bridge. After an error
// the network is not ready.
func (s *Server) podNetwork() (*libcni.NetworkConfigList, error) {
	if s.Network == nil {
		return nil, nil
	}
	list, err := s.Network.list()
	if err != nil {
		return nil, fmt.Errorf("cannot read the CNI configuration: %w", err)
	}
	if list == nil && s.Network.Required && !s.hasBridgePods() {
		return nil, fmt.Errorf("%w in %s: install a network add-on, or set cri-default-bridge in daemon.json", errNoNetwork, s.Network.Config)
	}
	return list, nil
}

var errNoNetwork = errors.New("no CNI configuration")

// mapsPorts reports whether a plugin takes care of host ports. If none does, the engine does.
func mapsPorts(list *libcni.NetworkConfigList) bool {
	return slices.ContainsFunc(list.Plugins, func(p *libcni.PluginConfig) bool { return p.Network.Capabilities["portMappings"] })
}

// runnable returns the list without the plugin portmap if the host lacks the iptables that it calls.
func runnable(list *libcni.NetworkConfigList) (*libcni.NetworkConfigList, error) {
	isPortmap := func(p *libcni.PluginConfig) bool { return p.Network.Type == "portmap" }
	if !slices.ContainsFunc(list.Plugins, isPortmap) {
		return list, nil
	}
	if _, err := exec.LookPath("iptables"); err == nil {
		return list, nil
	}
	var plugins []json.RawMessage
	for _, p := range list.Plugins {
		if !isPortmap(p) {
			plugins = append(plugins, p.Bytes)
		}
	}
	var fields map[string]json.RawMessage // libcni caches the text, and detaches pods by it
	err := json.Unmarshal(list.Bytes, &fields)
	if err != nil {
		return nil, err
	}
	fields["plugins"], err = json.Marshal(plugins)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	return libcni.ConfListFromBytes(text)
}
