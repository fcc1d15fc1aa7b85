package gate

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

// The files of noded's service discovery.
const (
	discoveryFile = "/run/corebox/discovery.json"
	servicesDir   = "/etc/corebox/services.d"
)

// A service is an entry of discoveryFile.
type service struct {
	Name    string `json:"service"`
	ID      string `json:"id"` // CONTAINER:PORT, or the name of its file
	Unit    string `json:"unit"`
	Check   string `json:"check"`
	Passing bool   `json:"passing"`
	Problem string `json:"problem"`
}

// name leaves out a container's port, which may be chosen anew at each start.
func (v service) name() string {
	owner, _, _ := strings.Cut(v.ID, ":")
	if owner == v.Name {
		return servicePrefix + v.Name
	}
	return servicePrefix + v.Name + " of " + owner
}

// services returns none if noded does not run. It has noded run the checks now, because a hook
// may just have made one fail, and the next regular run may be an hour away.
func (n Node) services(ctx context.Context) []service {
	results, _ := drainer.Client{Root: n.root}.Check(ctx) // without them, the last results stand
	problems := map[string]string{}
	for _, r := range results {
		if r.Kind == drainer.Service {
			problems[r.ID] = r.Problem
		}
	}
	var status struct{ Services []service }
	if jsonfile.Read(n.path(discoveryFile), &status) != nil {
		return nil
	}
	for i, v := range status.Services {
		if problem, checked := problems[v.ID]; checked {
			status.Services[i].Passing, status.Services[i].Problem = problem == "", problem
		}
	}
	return status.Services
}

// add lets a failure win among the entries of one name, such as a port's TCP and UDP.
func (s survey) add(v service) {
	r := s[v.name()]
	if !v.Passing {
		r.problem = cmp.Or(v.Problem, "its check does not pass")
	}
	s[v.name()] = r
}

// captureServices surveys the services that will be registered again. s has the containers.
func (n Node) captureServices(ctx context.Context, s survey, units map[string]unit) {
	registered := survey{}
	for _, v := range n.services(ctx) {
		file := servicesDir + "/" + v.ID + ".conf"
		if !v.comesBack(s, units, n.exists(file)) {
			continue
		}
		registered.add(v)
		r := registered[v.name()]
		r.origin = s.belowUnit(v.Unit, v.containerEntries()...)
		r.origin.add(n, file)
		registered[v.name()] = r
	}
	for name, r := range registered {
		// Draining may have failed its check on purpose, until the hooks after the gate.
		r.exempt = r.problem != ""
		s[name] = r
	}
}

// containerEntries returns the names that the container of a service may have in a survey.
func (v service) containerEntries() []string {
	owner, _, isContainer := strings.Cut(v.ID, ":")
	if !isContainer {
		return nil
	}
	return []string{containerPrefix + owner, managedPrefix + owner, groupPrefix + owner}
}

func (v service) comesBack(s survey, units map[string]unit, declared bool) bool {
	if entries := v.containerEntries(); entries != nil {
		startsAgain := slices.ContainsFunc(entries, func(name string) bool {
			r, isKnown := s[name]
			return isKnown && !r.exempt // noded may not have noticed a drain yet
		})
		coveredByContainer := v.Check == "container" // and noded would wait for the engine's interval
		return startsAgain && !coveredByContainer
	}
	u, unitStarts := units[v.Unit]
	if declared {
		return v.Unit == "" || unitStarts
	}
	registersItself := strings.Contains(u["ExecStart"]+u["ExecStartPost"], " services register ")
	return unitStarts && registersItself
}

// surveyServices looks for the services of the baseline.
func (n Node) surveyServices(ctx context.Context, s survey, b Baseline) {
	registered := survey{}
	for _, v := range n.services(ctx) {
		registered.add(v)
	}
	for _, name := range b.worked(servicePrefix) {
		r, found := registered[servicePrefix+name]
		if !found {
			r.problem, r.absent = "not registered", true
		}
		s[servicePrefix+name] = r
	}
}
