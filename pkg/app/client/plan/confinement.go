package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/advice"
)

// DescribeConfinement returns a sentence for the plan and the status, or "" if no service is confined.
func (s State) DescribeConfinement() string {
	var confined, open []string
	for _, service := range s.Services {
		if service.IsConfined() {
			confined = append(confined, service.Name)
		} else if service.CanConnectOut() {
			open = append(open, service.Name)
		}
	}
	if len(confined) == 0 {
		return ""
	}
	exception := ""
	if len(open) > 0 {
		exception = " except for " + strings.Join(open, ", ") + ","
	}
	return "it is confined, so" + exception + " it sends no mail and connects to nothing outside itself; a deploy with 'x-corebox: {confined: false}' opens it"
}

// reachesOut reports whether some service can connect to other hosts.
func (s State) reachesOut() bool {
	return slices.ContainsFunc(s.Services, func(service Service) bool { return service.CanConnectOut() })
}

// risksOfConfinement names the services that could connect out and no longer can, and the reverse.
func risksOfConfinement(f Facts) (all []Risk) {
	var closed, opened []string
	for _, wanted := range f.Wanted.Services {
		now, exists := f.Now.Find(wanted.Name)
		switch {
		case exists && now.CanConnectOut() && wanted.IsConfined():
			closed = append(closed, wanted.Name)
		case exists && now.IsConfined() && wanted.CanConnectOut() && f.Old == nil: // a move ends its rehearsal
			opened = append(opened, wanted.Name)
		}
	}
	if len(closed) > 0 {
		all = append(all, Risk{Kind: WayOutCloses, Object: strings.Join(closed, ", ")})
	}
	if len(opened) > 0 {
		all = append(all, Risk{Kind: WayOutOpens, Object: strings.Join(opened, ", ")})
	}
	return all
}

// refusalOfOpenClient keeps copied data from a service that is not confined yet. The node that swaps the data in stops its
// own services that change, but another node has its turn later.
func refusalOfOpenClient(f Facts, words advice.Words) error {
	for _, arrival := range f.Arrivals {
		server, _ := f.Wanted.Find(arrival.Service)
		for _, now := range f.Now.Services {
			wanted, _ := f.Wanted.Find(now.Name)
			isOpenMeanwhile := now.CanConnectOut() && wanted.IsConfined() && !now.isIdle() && !now.Once
			if others := without(now.Nodes, server.Nodes); arrival.CopyOf != "" && isOpenMeanwhile && len(others) > 0 {
				const format = "nothing was changed, because service %s on %s could reach the data of %s before it is confined; first run %s, or deploy with 'x-corebox: {confined: true}'"
				return fmt.Errorf(format, now.Name, others[0], arrival.CopyOf, words.Quote("stop", f.Now.Name))
			}
		}
	}
	return nil
}
