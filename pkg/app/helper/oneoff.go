//go:build !client

package helper

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/compose/v5/pkg/api"

	"github.com/corebox-os/corebox/pkg/app/console/backend"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/model/project"
	discovery "github.com/corebox-os/corebox/pkg/model/service"
)

// createOneOff is `docker compose run --rm --no-deps`, but for the start. It waits for a turn of the group to end.
// It is the other side of backend.CreateOneOff.
func (n node) createOneOff(ctx context.Context, o backend.OneOff) error {
	e := n.engine(o.Group)
	unlock, err := e.Lock(ctx, project.TurnLock)
	if err != nil {
		return err
	}
	defer unlock()
	if err := entrance.CheckOpen(e.Local); err != nil {
		return err
	}
	n.docker.In().SetIsTerminal(o.Terminal) // Compose checks that, and reads nothing
	options := api.RunOptions{
		Service: o.Service, Name: o.Name, Command: o.Command, Entrypoint: o.Entrypoint, User: o.User, Environment: o.Env, WorkingDir: o.Dir,
		Tty: o.Terminal, Interactive: true, AutoRemove: true,
	}
	return e.CreateOneOff(ctx, options, func(s spec.Service, config *types.ServiceConfig) error {
		isSingle := len(s.Data) > 0 || s.Lock != nil
		switch runsItself := len(o.Command) == 0 && o.Entrypoint == nil; {
		case runsItself && s.HasSchedule:
			return fmt.Errorf("%s has a schedule, and must not run beside one of its runs; start one with 'appctl run-job -p %s %[1]s', or name a command", o.Service, o.Group)
		case runsItself && isSingle:
			return fmt.Errorf("%s has data or standbys, and must not run twice; name a command, or use 'appctl exec'", o.Service)
		}
		detachFromService(config)
		return nil
	})
}

// detachFromService leaves out what makes a container an instance of its service, and what only one container can have.
func detachFromService(s *types.ServiceConfig) {
	s.Ports, s.MacAddress = nil, ""
	s.HealthCheck = &types.HealthCheckConfig{Disable: true}
	maps.DeleteFunc(s.Labels, func(key, _ string) bool {
		return strings.HasPrefix(key, discovery.LabelPrefix) || key == project.LockLabel
	})
	s.Labels = s.Labels.Add(discovery.LabelPrefix+"ignore", "true") // its image may have such labels too
	for _, network := range s.Networks {
		if network != nil {
			network.Ipv4Address, network.Ipv6Address, network.MacAddress = "", "", ""
		}
	}
}
