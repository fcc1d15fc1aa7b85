package census

import (
	"context"
	"slices"
	"sync"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
)

// Inspections has the last inspection of each container. With them, a look costs a few requests however many containers
// there are. A nil pointer remembers nothing.
type Inspections struct {
	mu   sync.Mutex // is held during a look
	byID map[string]container.InspectResponse
}

// A remembering client serves one look, which lists the containers and then inspects each.
type remembering struct {
	client.APIClient
	last     *Inspections
	mayReuse func(container.InspectResponse) bool
}

// Through returns the client for one call of Census.Facts, which ends with done. It reuses the inspections that mayReuse
// accepts, unless the container's state or name has changed.
func (all *Inspections) Through(boxd client.APIClient, mayReuse func(container.InspectResponse) bool) (_ client.APIClient, done func()) {
	if all == nil {
		return boxd, func() {}
	}
	all.mu.Lock()
	return remembering{boxd, all, mayReuse}, all.mu.Unlock
}

// ContainerList forgets each inspection that the look must not reuse.
func (r remembering) ContainerList(ctx context.Context, options client.ContainerListOptions) (client.ContainerListResult, error) {
	earlier := r.last.byID
	r.last.byID = map[string]container.InspectResponse{}
	list, err := r.APIClient.ContainerList(ctx, options)
	for _, c := range list.Items {
		last, isKnown := earlier[c.ID]
		isUnchanged := isKnown && last.State.Status == c.State && slices.Contains(c.Names, last.Name)
		if isUnchanged && r.mayReuse(last) {
			r.last.byID[c.ID] = last
		}
	}
	return list, err
}

func (r remembering) ContainerInspect(ctx context.Context, id string, options client.ContainerInspectOptions) (client.ContainerInspectResult, error) {
	if last, isKnown := r.last.byID[id]; isKnown {
		return client.ContainerInspectResult{Container: last}, nil
	}
	found, err := r.APIClient.ContainerInspect(ctx, id, options)
	if err == nil {
		r.last.byID[id] = found.Container
	}
	return found, err
}
