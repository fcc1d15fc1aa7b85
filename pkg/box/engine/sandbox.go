package engine

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/moby/moby/api/types/container"
	api "github.com/moby/moby/api/types/network"
)

// sandboxPrefix tells the IDs of build networks from those of containers.
const sandboxPrefix = "build-"

// A BuildNetwork is a network namespace on the default bridge, for a build step that BuildKit
// runs. No container belongs to it, and it does not outlive the engine.
type BuildNetwork struct {
	Namespace  string // path of the network namespace
	ResolvConf string // path of the file that a container on the bridge would get

	engine *Engine
	id     string
}

// NewBuildNetwork creates one. The caller closes it.
func (e *Engine) NewBuildNetwork() (*BuildNetwork, error) {
	id := sandboxPrefix + NewID()[:25]
	r := &Record{
		ID: id, Name: id, Config: &container.Config{}, Host: &container.HostConfig{NetworkMode: api.NetworkBridge},
		Networks: map[string]*api.EndpointSettings{api.NetworkBridge: {}}, More: More{NoMetadata: e.WritesRules()},
	}
	n := &BuildNetwork{Namespace: e.namespacePath(id), ResolvConf: filepath.Join(e.run(id), "resolv.conf"), engine: e, id: id}
	err := os.MkdirAll(e.run(id), 0o711)
	if err == nil {
		err = e.plugIn(r)
	}
	if err == nil {
		err = os.WriteFile(n.ResolvConf, e.resolvConf(r), 0o644)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot set up the network of a build step: %w", err), n.Close())
	}
	return n, nil
}

// Close releases the address and removes the namespace.
func (n *BuildNetwork) Close() error {
	if err := errors.Join(n.engine.Networks.End(n.id), unmount(n.Namespace)); err != nil {
		return err
	}
	return os.RemoveAll(n.engine.run(n.id))
}

// RemoveBuildNetworks removes those that a killed engine left. No build may be running.
func (e *Engine) RemoveBuildNetworks() error {
	ids, err := names(filepath.Dir(e.run(sandboxPrefix)))
	for _, id := range ids {
		if strings.HasPrefix(id, sandboxPrefix) {
			err = errors.Join(err, (&BuildNetwork{Namespace: e.namespacePath(id), engine: e, id: id}).Close())
		}
	}
	return err
}

// HostGateway returns the address that "host-gateway" stands for, or "".
func (e *Engine) HostGateway() string { return e.gateway() }

// Config returns the settings that the engine was opened with.
func (e *Engine) Config() Config { return e.config }
