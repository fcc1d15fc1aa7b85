package inspect

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/workload"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

const maxTimeout = time.Hour

// A step is how far a restart or a reboot has come.
type step struct {
	State string   `json:"state"` // absent, standby or restarting; draining or rebooting
	Names []string `json:"names,omitempty"`
}

// withTimeout applies the request's parameter timeout.
func withTimeout(ctx context.Context, values url.Values) (context.Context, context.CancelFunc, error) {
	timeout, err := time.ParseDuration(values.Get("timeout"))
	if err != nil || timeout <= 0 || timeout > maxTimeout {
		return nil, nil, invalid("the timeout must be above 0, and at most %v", maxTimeout)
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
	node := workload.Node{Root: s.Root}
	set, standby, err := node.Find(ctx, values.Get("name"))
	switch {
	case err != nil:
		return err
	case slices.Contains(set.Units, "noded.service"):
		return invalid("noded cannot restart itself; use 'nodectl reboot'")
	case len(set.Names()) == 0 && standby:
		return out.send(step{State: "standby"})
	case len(set.Names()) == 0:
		group, service, _ := strings.Cut(values.Get("name"), "/")
		hold := project.Local{Root: string(s.Root), Group: group}.Hold
		if project.IsName(group) && slices.Contains(hold().Services, service) { // a move or a restore has removed its containers
			return hold().Explain(group, service)
		}
		return out.send(step{State: "absent"})
	}
	if err := out.send(step{"restarting", set.Names()}); err != nil {
		return err
	}
	return node.Restart(ctx, set)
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
