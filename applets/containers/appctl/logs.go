package appctl

import (
	"slices"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// searchTimeout is short, because the nodes that are searched mostly have nothing to do with the application.
const searchTimeout = 3 * time.Second

// nodesWithLogs returns the nodes to ask for some services, or for all. A service that is named may have been
// removed, or may have moved, so the node that has its logs is searched among all.
func nodesWithLogs(ctx *ucli.Context, app appstatus.Application, services []string) ([]registry.Node, error) {
	nodes, err := app.NodesWithLogs(nil)
	if err != nil {
		return nil, err
	}
	isAsked := func(n registry.Node) bool {
		return slices.ContainsFunc(nodes, func(asked registry.Node) bool { return asked.Name == n.Name })
	}
	for _, service := range services {
		candidates := app.LiveNodes()
		_, unknown := app.NodesWithLogs([]string{service})
		if unknown == nil {
			candidates = slices.DeleteFunc(candidates, isAsked)
		}
		found, err := searchLogs(ctx, app.Name, service, candidates)
		if err != nil {
			return nil, err
		}
		if unknown != nil && len(found) == 0 {
			return nil, unknown
		}
		nodes = append(nodes, slices.DeleteFunc(found, isAsked)...)
	}
	return nodes, nil
}

// searchLogs returns the nodes that respond with a line of a service.
func searchLogs(ctx *ucli.Context, app, service string, nodes []registry.Node) ([]registry.Node, error) {
	access, err := ctl.OperatorAccess(ctx)
	if err != nil {
		return nil, err
	}
	query := nodeapi.LogQuery{Project: app, Services: []string{service}, Lines: []int{1}}
	hasLine := map[string]bool{}
	for _, r := range nodeapi.Logs.Ask(ctx.Context, nodeapi.HTTP{Access: access}, nodes, searchTimeout, query) {
		hasLine[r.Node] = len(r.Values) > 0 // an unrelated node's error must not fail the command
	}
	return slices.DeleteFunc(nodes, func(n registry.Node) bool { return !hasLine[n.Name] }), nil
}
