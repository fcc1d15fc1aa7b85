package health

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// ServesRoutes judges the ports to which the proxy for HTTPS connects, whatever a predecessor did there.
func ServesRoutes(c *state.Container, ports []state.Listener, routes []project.Route) condition.Finding {
	for _, l := range ports {
		if l.Accepts || !slices.ContainsFunc(routes, func(r project.Route) bool { return r.Port == l.Port }) {
			continue
		}
		if c.Restarts > 0 { // then the port is hardly the cause
			return condition.Finding{Problem: fmt.Sprint("has crashed and restarted, and has not opened its port ", l.Port), IsAwaited: true}
		}
		return condition.Finding{
			Problem:   fmt.Sprint("has not opened its port ", l.Port),
			Detail:    "; x-corebox.https has to name a port on which the container listens, and not only at 127.0.0.1",
			IsAwaited: true,
		}
	}
	return condition.Finding{}
}

// WrongProtocol gives time to a service that closes connections, because some do that while they start.
func WrongProtocol(result httpprobe.Result, r project.Route) condition.Finding {
	return condition.Finding{Problem: fmt.Sprintf("%s on its port %d", result, r.Port), Detail: httpprobe.Advice, Final: result != httpprobe.Closes}
}

// NoAnswer is for a site that answered before the change. It gets the whole timeout, because it may only be slow to start.
func NoAnswer(status project.Status, r project.Route) condition.Finding {
	return condition.Finding{
		Problem: fmt.Sprintf("%s for %s, which answered before the change", status, r.URL()),
		Detail:  "; if that is meant, as for a maintenance page, set x-corebox.https-check to off",
	}
}
