package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/update/gate"
)

type step = nodeapi.Step

func (s Server) restart(ctx context.Context, order nodeapi.RestartOrder, out *response[step]) error {
	settling := workload.Settling{Limit: order.Settle}
	for _, name := range order.Earlier {
		set, _, err := workload.Node{Root: s.Root}.Find(ctx, name)
		if err != nil {
			return err
		}
		settling.Earlier = settling.Earlier.With(set)
	}
	set, err := s.announceRestart(ctx, order.Name, "restarting", out)
	if err != nil || len(set.Names()) == 0 {
		out.deed.Verb = ""
		return err
	}
	out.deed.Detail = order.Name
	return workload.Node{Root: s.Root}.Restart(ctx, set, settling)
}

func (s Server) planRestart(ctx context.Context, order nodeapi.RestartOrder, out *response[step]) error {
	_, err := s.announceRestart(ctx, order.Name, "would restart", out)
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
	return set, out.send(step{State: state, Names: set.Names()})
}

// reboot asks for the permit BEFORE the drain, and again AFTER it.
func (s Server) reboot(ctx context.Context, order nodeapi.RebootOrder, out *response[step]) error {
	p := drainer.Permit{Noded: drainer.Client{Root: string(s.Root)}, Purpose: string(permit.Reboot)}
	announce := func(state string) error {
		if !order.Force {
			if err := askToReboot(ctx, p); err != nil {
				return err
			}
		}
		return out.send(step{State: state})
	}
	if err := announce("draining"); err != nil {
		out.deed.Verb = "" // nothing has happened, and the client may ask again
		return err
	}
	out.deed.begin()
	err := workload.Node{Root: s.Root}.Reboot(ctx, order.Force, func() error { return announce("rebooting") })
	if err != nil {
		p.Return(ctx)
		return err
	}
	out.deed.Verb = "" // the event of its boot is the outcome
	return nil
}

// askToReboot fails with errcode.Busy if the node waits only for something that ends by itself.
func askToReboot(ctx context.Context, p drainer.Permit) error {
	const override = "--force reboots it all the same"
	refusal, err := p.Ask(ctx, false)
	switch {
	case err != nil:
		return fmt.Errorf("cannot get a permit: %w; %s", err, override)
	case refusal == nil:
		return nil
	case refusal.Passes:
		return errcode.Busy.Mark(errors.New("it waits " + refusal.Reason))
	}
	return fmt.Errorf("it has no permit, %s; %s", refusal.Reason, override)
}

// baseline and passGate let `nodectl reboot` use the health gate of an update.
func (s Server) baseline(ctx context.Context, _ none) (nodeapi.Baseline, error) {
	b, err := gate.At(string(s.Root)).Capture(ctx)
	if err != nil {
		return nil, err
	}
	return json.Marshal(b)
}

func (s Server) passGate(ctx context.Context, q nodeapi.Payload[nodeapi.Baseline]) (v nodeapi.GateVerdict, err error) {
	var b gate.Baseline
	if err := json.Unmarshal(q.Body, &b); err != nil {
		return v, invalid("cannot read the baseline: %v", err)
	}
	if err := gate.At(string(s.Root)).Compare(ctx, b); err != nil {
		v.Problem = err.Error()
	}
	return v, nil
}
