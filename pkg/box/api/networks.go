package api

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/network"
)

func (a *API) listNetworks(w http.ResponseWriter, r *http.Request) error {
	wanted, err := parseFilters(r, "dangling", "driver", "id", "label", "name", "scope", "type")
	if err != nil {
		return err
	}
	predefined := func(n *network.Network) string {
		if slices.Contains([]string{"bridge", "host", "none"}, n.Name) {
			return "builtin"
		}
		return "custom"
	}
	dangling, only, err := wanted.flag("dangling")
	if err != nil {
		return err
	}
	var needed map[string]bool
	if only {
		needed = a.Engine.NeededNetworks()
	}
	list := []network.Inspect{}
	for _, n := range a.Engine.Networks.List() {
		if wanted.matches("name", n.Name) && wanted.any("id", func(v string) bool { return strings.HasPrefix(n.ID, v) }) &&
			wanted.any("driver", func(v string) bool { return n.Driver == v }) && wanted.any("scope", func(v string) bool { return n.Scope == v }) &&
			wanted.any("type", func(v string) bool { return predefined(n) == v }) && wanted.labels(n.Labels) &&
			(!only || dangling != needed[n.ID]) {
			list = append(list, network.Inspect{Network: *n})
		}
	}
	if older(r, 28) {
		for at, n := range list {
			list[at].Containers = a.Engine.Networks.Members(n.ID)
		}
		return reply(w, http.StatusOK, list)
	}
	summaries := []network.Summary{}
	for _, n := range list {
		summaries = append(summaries, network.Summary{Network: n.Network})
	}
	return reply(w, http.StatusOK, summaries)
}

func (a *API) inspectNetwork(w http.ResponseWriter, r *http.Request) error {
	n, err := a.Engine.Networks.Find(r.PathValue("name"))
	if err != nil {
		return err
	}
	return reply(w, http.StatusOK, network.Inspect{Network: *n, Containers: a.Engine.Networks.Members(n.ID)})
}

func (a *API) createNetwork(w http.ResponseWriter, r *http.Request) error {
	var ask network.CreateRequest
	if err := read(r, &ask); err != nil {
		return err
	}
	n, err := a.Engine.Networks.Create(ask)
	if err != nil {
		return err
	}
	a.tellNetwork(events.ActionCreate, n, nil)
	return reply(w, http.StatusCreated, network.CreateResponse{ID: n.ID})
}

func (a *API) tellNetwork(action events.Action, n *network.Network, more map[string]string) {
	attributes := map[string]string{"name": n.Name, "type": n.Driver}
	maps.Copy(attributes, more)
	a.Engine.Events.Tell(events.NetworkEventType, action, n.ID, attributes)
}

func (a *API) removeNetwork(w http.ResponseWriter, r *http.Request) error {
	n, err := a.Engine.Networks.Remove(r.PathValue("name"))
	if err != nil {
		return err
	}
	a.tellNetwork(events.ActionDestroy, n, nil)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (a *API) connectNetwork(w http.ResponseWriter, r *http.Request) error {
	var ask network.ConnectRequest
	if err := read(r, &ask); err != nil {
		return err
	}
	c, err := a.Engine.Find(ask.Container)
	if err != nil {
		return err
	}
	n, err := a.Engine.Networks.Find(r.PathValue("name"))
	if err != nil {
		return err
	}
	if err := a.Engine.Connect(c, n.Name, ask.EndpointConfig); err != nil {
		return err
	}
	a.tellNetwork(events.ActionConnect, n, map[string]string{"container": c.Record().ID})
	return nil
}

func (a *API) disconnectNetwork(w http.ResponseWriter, r *http.Request) error {
	var ask network.DisconnectRequest
	if err := read(r, &ask); err != nil {
		return err
	}
	c, err := a.Engine.Find(ask.Container)
	if err != nil {
		return err
	}
	name := r.PathValue("name")
	n, err := a.Engine.Networks.Find(name)
	if record := c.Record(); errdefs.IsNotFound(err) && record.Networks[name] != nil && !record.Running() {
		return a.Engine.Disconnect(c, name) // the network was removed, and the container cannot start with it
	}
	if err != nil {
		return err
	}
	if err := a.Engine.Disconnect(c, n.Name); err != nil {
		return err
	}
	a.tellNetwork(events.ActionDisconnect, n, map[string]string{"container": c.Record().ID})
	return nil
}

// pruneNetworks removes the networks that nobody needs.
func (a *API) pruneNetworks(w http.ResponseWriter, r *http.Request) error {
	wanted, err := parseFilters(r, "label", "label!", "until")
	if err != nil {
		return err
	}
	until, err := wanted.until()
	if err != nil {
		return err
	}
	removed, err := a.Engine.PruneNetworks(func(n *network.Network) bool { return wanted.labels(n.Labels) && before(n.Created, until) })
	report := network.PruneReport{NetworksDeleted: []string{}}
	for _, n := range removed {
		a.tellNetwork(events.ActionDestroy, n, nil)
		report.NetworksDeleted = append(report.NetworksDeleted, n.Name)
	}
	if err != nil {
		return err
	}
	a.tellPrune(events.NetworkEventType, 0)
	return reply(w, http.StatusOK, report)
}
