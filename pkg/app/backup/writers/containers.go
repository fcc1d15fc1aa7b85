package writers

import (
	"context"
	"sync"
	"time"

	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// Classifier returns the function that Serve needs. It asks the engine once about each container.
func Classifier(ctx context.Context, boxd client.APIClient, group string) func(container string) Set {
	var mu sync.Mutex
	known := map[string]Set{}
	return func(id string) Set {
		mu.Lock()
		defer mu.Unlock()
		if known[id] == 0 {
			known[id] = classify(ctx, boxd, group, id)
		}
		return known[id]
	}
}

// classify also counts the containers of hooks, which have only Compose's label.
func classify(ctx context.Context, boxd client.APIClient, group, id string) Set {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	found, err := boxd.ContainerInspect(ctx, id, client.ContainerInspectOptions{})
	if err != nil || found.Container.Config == nil { // it may have been removed
		return Unknown
	}
	if labels := found.Container.Config.Labels; labels[project.GroupLabel] == group || labels[api.ProjectLabel] == group {
		return Application
	}
	return Others
}
