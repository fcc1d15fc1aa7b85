package observe

import (
	"context"
	"slices"
	"sync"

	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/client"
)

// Inspections has the last inspection of each of a project's containers. With them, a look that has a Focus costs a few
// requests however many services there are. A nil pointer remembers nothing.
type Inspections struct {
	mu   sync.Mutex // is held during a look
	byID map[string]client.ContainerInspectResult
}

// A remembering client serves one look, which lists the containers and then inspects each.
type remembering struct {
	client.APIClient
	last  map[string]client.ContainerInspectResult
	focus string
}

// through returns the client for one look, which ends with done.
func (all *Inspections) through(boxd client.APIClient, focus string) (_ client.APIClient, done func()) {
	if all == nil {
		return boxd, func() {}
	}
	all.mu.Lock()
	if all.byID == nil {
		all.byID = map[string]client.ContainerInspectResult{}
	}
	return remembering{boxd, all.byID, focus}, all.mu.Unlock
}

// ContainerList forgets each inspection that the look must not reuse.
func (r remembering) ContainerList(ctx context.Context, options client.ContainerListOptions) (client.ContainerListResult, error) {
	list, err := r.APIClient.ContainerList(ctx, options)
	if err != nil || r.focus == "" {
		clear(r.last)
		return list, err
	}
	for _, c := range list.Items {
		last, isKnown := r.last[c.ID]
		isUnchanged := isKnown && last.Container.State.Status == c.State && slices.Contains(c.Names, last.Container.Name)
		if !isUnchanged || c.Labels[api.ServiceLabel] == r.focus {
			delete(r.last, c.ID)
		}
	}
	return list, nil
}

func (r remembering) ContainerInspect(ctx context.Context, id string, options client.ContainerInspectOptions) (client.ContainerInspectResult, error) {
	if last, isKnown := r.last[id]; isKnown {
		return last, nil
	}
	found, err := r.APIClient.ContainerInspect(ctx, id, options)
	if err == nil {
		r.last[id] = found
	}
	return found, err
}
