package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	api "github.com/moby/moby/api/types/network"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/network"
)

// disablesIPv6 reports whether a container's sysctls turn IPv6 off on all its interfaces.
func disablesIPv6(r *Record) bool { return r.Host.Sysctls["net.ipv6.conf.all.disable_ipv6"] == "1" }

// join puts a container with a network namespace on a network, and returns its settings there.
func (e *Engine) join(r *Record, name string, ask *api.EndpointSettings) (*api.EndpointSettings, error) {
	request := *ask
	if r.Config.Hostname != "" {
		request.DNSNames = []string{r.Config.Hostname}
	}
	request.DNSNames = slices.Concat(request.DNSNames, network.GroupNames(r.Config.Labels))
	if disablesIPv6(r) {
		request.DriverOpts = network.WithoutIPv6(ask.DriverOpts)
	}
	got, err := e.Networks.Join(r.ID, r.Name, e.namespacePath(r.ID), name, &request)
	if err != nil {
		return nil, err
	}
	got.DriverOpts = ask.DriverOpts
	return got, nil
}

// updateHosts brings a running container's /etc/hosts from the addresses that it had before to
// those that it has now. Other lines stay in their place, so the host name keeps its first address.
func (e *Engine) updateHosts(before, now *Record) error {
	path := filepath.Join(e.dir(now.ID), "hosts")
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("cannot read /etc/hosts of the container: %w", err)
	}
	old, current := slices.Collect(strings.Lines(string(ownHosts(before)))), slices.Collect(strings.Lines(string(ownHosts(now))))
	var lines []string
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n") + "\n"
		outdated := slices.Contains(old, line) && !slices.Contains(current, line)
		if !outdated {
			lines = append(lines, line)
		}
	}
	lines = lists.AppendNew(lines, current...)
	if err := os.WriteFile(path, []byte(strings.Join(lines, "")), 0o644); err != nil { // in place: it is mounted
		return fmt.Errorf("cannot write /etc/hosts of the container: %w", err)
	}
	return nil
}

// followNetworks calls updateHosts after a connect or disconnect, which its failure does not undo.
func (e *Engine) followNetworks(c *Container, before Record) {
	now := c.Record()
	if !now.Running() {
		return
	}
	if err := e.updateHosts(&before, &now); err != nil {
		e.config.Log.WithError(err).WithField("container", now.ID).Warn("the container's host name may resolve to an old address")
	}
}

// hostGateways returns the addresses that "host-gateway" stands for.
func (e *Engine) hostGateways() []string {
	all := []string{e.gateway()}
	bridge, err := e.Networks.Find(api.NetworkBridge)
	if err != nil || e.config.Gateway.IsValid() {
		return all
	}
	for _, config := range bridge.IPAM.Config {
		if config.Gateway.Is6() {
			all = append(all, config.Gateway.String())
		}
	}
	return all
}
