package nodectl

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// The parts of the Docker API's responses that a replacement needs.
type (
	engineVersion    struct{ Arch string }
	engineContainers []struct {
		Names  []string
		Labels map[string]string
		Mounts []struct {
			Type, Source string
			RW           bool
		}
	}
	engineVolumes struct {
		Volumes []struct {
			Name, Mountpoint string
			Labels           map[string]string
		}
	}
)

// inspectEngine uses the Docker API, which every release has, and which also knows what no application has made.
func (v *replaceVerb) inspectEngine(ctx context.Context, node registry.Node) (found succession.Contents, err error) {
	access, err := ctl.OperatorAccess(v.ctx)
	if err != nil {
		return found, err
	}
	socket, stop, err := contexts.ForwardEngine(ctx, access, node)
	if err != nil {
		return found, err
	}
	defer stop()
	engine := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}
	version, err := askEngine[engineVersion](ctx, engine, "/version")
	if err != nil {
		return found, err
	}
	architecture, err := arch.Parse(version.Arch)
	if err != nil {
		return found, err
	}
	found.Architecture = string(architecture)
	containers, err := askEngine[engineContainers](ctx, engine, "/containers/json?all=1")
	if err != nil {
		return found, err
	}
	for _, c := range containers {
		if !apps.IsByHand(c.Labels) {
			continue
		}
		one := succession.Container{Name: strings.TrimPrefix(strings.Join(c.Names, " "), "/"), Unit: c.Labels[quadlet.UnitLabel]}
		for _, m := range c.Mounts {
			if m.Type == "bind" && m.RW {
				one.WritableBinds = append(one.WritableBinds, m.Source)
			}
		}
		found.Containers = append(found.Containers, one)
	}
	volumes, err := askEngine[engineVolumes](ctx, engine, "/volumes")
	for _, volume := range volumes.Volumes {
		_, isAnonymous := volume.Labels["com.docker.volume.anonymous"]
		found.Volumes = append(found.Volumes, succession.Volume{Name: volume.Name, Path: volume.Mountpoint, IsAnonymous: isAnonymous})
	}
	return found, err
}

func askEngine[T engineVersion | engineContainers | engineVolumes](ctx context.Context, engine http.RoundTripper, path string) (value T, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://engine"+path, nil)
	if err != nil {
		return value, err
	}
	response, err := engine.RoundTrip(request)
	if err != nil {
		return value, err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode != http.StatusOK {
		return value, fmt.Errorf("its engine responds to %s with %s", path, response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(&value)
	return value, err
}
