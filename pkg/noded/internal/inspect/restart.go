package inspect

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A step is how far a restart or a reboot has come.
type step struct {
	State string   `json:"state"` // absent, standby, restarting or would restart; draining or rebooting
	Names []string `json:"names,omitempty"`
}

// withTimeout applies the request's parameter timeout.
func withTimeout(ctx context.Context, values url.Values) (context.Context, context.CancelFunc, error) {
	timeout, err := time.ParseDuration(values.Get("timeout"))
	if err != nil || timeout <= 0 || timeout > nodeapi.MaxTimeout {
		return nil, nil, invalid("the timeout must be above 0, and at most %v", nodeapi.MaxTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	return ctx, cancel, nil
}

func (s Server) restart(ctx context.Context, values url.Values, out *response[step]) error {
	ctx, cancel, err := withTimeout(ctx, values)
	if err != nil {
		return err
	}
	defer cancel()
	settling, err := s.parseSettling(ctx, values)
	if err != nil {
		return err
	}
	set, err := s.announceRestart(ctx, values.Get("name"), "restarting", out)
	if err != nil || len(set.Names()) == 0 {
		return err
	}
	return workload.Node{Root: s.Root}.Restart(ctx, set, settling)
}

// parseSettling reads the parameters of nodeapi.Restart.
func (s Server) parseSettling(ctx context.Context, values url.Values) (settling workload.Settling, err error) {
	for _, name := range values["earlier"] {
		set, _, err := workload.Node{Root: s.Root}.Find(ctx, name)
		if err != nil {
			return settling, err
		}
		settling.Earlier = settling.Earlier.With(set)
	}
	if !values.Has("settle") {
		return settling, nil
	}
	limit, err := time.ParseDuration(values.Get("settle"))
	if err != nil || limit < 0 {
		return settling, invalid("invalid settle time %.40q", values.Get("settle"))
	}
	settling.Limit = &limit
	return settling, nil
}

// planRestart has a route of its own, because an earlier release would ignore a parameter, and restart.
func (s Server) planRestart(ctx context.Context, values url.Values, out *response[step]) error {
	_, err := s.announceRestart(ctx, values.Get("name"), "would restart", out)
	return err
}

// announceRestart returns what a name means on this node, and sends that as a step. state is for a name that means something.
func (s Server) announceRestart(ctx context.Context, name, state string, out *response[step]) (workload.Set, error) {
	set, standby, err := workload.Node{Root: s.Root}.Find(ctx, name)
	switch {
	case err != nil:
		return set, err
	case slices.Contains(set.Units, "noded.service"):
		return set, invalid("noded cannot restart itself; use 'nodectl reboot'")
	case len(set.Names()) == 0 && standby:
		return set, out.send(step{State: "standby"})
	case len(set.Names()) == 0:
		group, service, _ := strings.Cut(name, "/")
		hold := projectdir.Local{Root: string(s.Root), Group: group}.Hold
		if project.IsName(group) && slices.Contains(hold().Services, service) { // a move or a restore has removed its containers
			return set, hold().Explain(group, service)
		}
		return set, out.send(step{State: "absent"})
	}
	return set, out.send(step{state, set.Names()})
}

func (s Server) reboot(ctx context.Context, values url.Values, out *response[step]) error {
	ctx, cancel, err := withTimeout(ctx, values)
	if err != nil {
		return err
	}
	defer cancel()
	if err := out.send(step{State: "draining"}); err != nil {
		return err
	}
	return workload.Node{Root: s.Root}.Reboot(ctx, func() error { return out.send(step{State: "rebooting"}) })
}
