package workload

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/hostport"
	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// startUp is how long a container commonly takes to listen.
const startUp = 10 * time.Second

// judgeRoutes takes a service that runs, and says whether the proxy for HTTPS can use it. The node's own
// checks are silent about that during a trial.
func (t pendingDeploy) judgeRoutes(ctx context.Context, w condition.Want, facts condition.Facts, routes []project.Route) (_ project.State, problem string) {
	isOnTrial := t.changesService && !t.began.IsZero()
	for _, c := range facts.Containers {
		started := parseTime(c.State.StartedAt)
		isReplaced := isOnTrial && started.Before(t.began) // its port may have changed
		if !w.Owns(c) || !c.State.Running || isReplaced {
			continue
		}
		isYoung := time.Since(started) < startUp
		for _, route := range routes {
			problem = checkRoute(ctx, c, route, isOnTrial && !isYoung)
			switch {
			case problem == "":
			case isOnTrial, isYoung:
				return project.Starting, problem
			default:
				return project.Failing, problem
			}
		}
	}
	return project.Running, ""
}

// isCovered reports whether a service on trial has as many containers that serve as it should have.
func (t pendingDeploy) isCovered(ctx context.Context, w condition.Want, facts condition.Facts, routes []project.Route) bool {
	if t.began.IsZero() || w.Once {
		return false
	}
	serving := lists.Count(facts.Containers, func(c container.InspectResponse) bool {
		return w.Owns(c) && condition.Of(c.State) == condition.Healthy && t.listens(ctx, c, routes)
	})
	return serving >= w.Scale
}

// listens takes any published port of a predecessor, whose routes may have been others.
func (t pendingDeploy) listens(ctx context.Context, c container.InspectResponse, routes []project.Route) bool {
	isClosed := func(r project.Route) bool { return checkRoute(ctx, c, r, false) != "" }
	if !slices.ContainsFunc(routes, isClosed) {
		return true
	}
	isPredecessor := parseTime(c.State.StartedAt).Before(t.began)
	for port := range c.NetworkSettings.Ports {
		if isPredecessor && !isClosed(project.Route{Port: port.Num()}) {
			return true
		}
	}
	return false
}

// checkRoute connects to the container's own address, because the node's port may lead to its predecessor.
func checkRoute(ctx context.Context, c container.InspectResponse, route project.Route, sendsRequest bool) (problem string) {
	for _, endpoint := range c.NetworkSettings.Networks {
		address := netip.AddrPortFrom(endpoint.IPAddress, route.Port)
		if !address.IsValid() {
			continue
		}
		conn, err := entrance.Dialer(time.Second).DialContext(ctx, "tcp", address.String())
		if err != nil {
			problem = fmt.Sprintf("does not accept connections on its port %d for https://%s", route.Port, route.Name())
			continue
		}
		_ = conn.Close() // nothing was sent
		if !sendsRequest {
			return ""
		}
		switch response := httpprobe.Check(ctx, address, route, httpprobe.Brief); {
		case response.Result.IsWrong():
			return fmt.Sprintf("%s on its port %d for https://%s", response.Result, route.Port, route.Name())
		case response.Status >= http.StatusInternalServerError && !route.IsUnchecked:
			return fmt.Sprintf("%s for %s", response.Status, route.URL())
		}
		return ""
	}
	if others := hostport.Listening(c.State.Pid); problem != "" && len(others) > 0 {
		problem += "; it listens on " + strings.Join(others, ", ")
	}
	return problem
}
