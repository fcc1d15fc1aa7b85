package api

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/network"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

// dockerVersion is the release of Docker Engine whose API is Newest. Clients such as
// Testcontainers and cAdvisor compare the engine's version with Docker's, so this is reported as
// the version, and corebox's own as a component.
const dockerVersion = "28.5.2"

// adaptHostConfig gives a client of an older API the defaults of its time, as dockerd does.
func adaptHostConfig(r *http.Request, ask *container.CreateRequest) {
	if !older(r, 41) {
		return
	}
	ask.HostConfig = cmp.Or(ask.HostConfig, &container.HostConfig{})
	host := ask.HostConfig
	if older(r, 25) { // the client removes the container itself
		host.AutoRemove = false
	}
	if older(r, 40) && host.IpcMode == "" {
		host.IpcMode = container.IPCModeShareable
	}
	if host.CgroupnsMode == "" && engine.CgroupVersion() == "1" && !spec.IsSystem(host) {
		host.CgroupnsMode = container.CgroupnsModeHost
	}
}

// fillPortBindings takes an empty list of bindings for one with any host port, as dockerd does.
func fillPortBindings(host *container.HostConfig) {
	if host == nil {
		return
	}
	for port, bindings := range host.PortBindings {
		if len(bindings) == 0 {
			host.PortBindings[port] = []network.PortBinding{{}}
		}
	}
}

// waitCondition returns what a client waits for. Before 1.30 there was only one condition.
func waitCondition(r *http.Request) container.WaitCondition {
	if text := r.FormValue("condition"); text != "" && !older(r, 30) {
		return container.WaitCondition(text)
	}
	return container.WaitConditionNotRunning
}

// securityOptions returns them as bare names to clients before 1.25.
func securityOptions(r *http.Request, options []string) []string {
	if !older(r, 25) {
		return options
	}
	names := []string{}
	for _, option := range options {
		name, _, _ := strings.Cut(strings.TrimPrefix(option, "name="), ",")
		names = append(names, name)
	}
	return names
}

// An oldImageSummary is an entry of the image list before 1.44, where VirtualSize is required.
type oldImageSummary struct {
	image.Summary
	VirtualSize int64
}

func withVirtualSize(list []image.Summary) []oldImageSummary {
	old := []oldImageSummary{}
	for _, s := range list {
		old = append(old, oldImageSummary{Summary: s, VirtualSize: s.Size})
	}
	return old
}
