package nodectl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/fanout"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

const (
	// storePatience is how long a command follows a rollout of which it sees nothing: the store is away, or nobody coordinates.
	storePatience = 10 * time.Minute
	// stallPatience is longer than any turn of another group that a rollout may wait for.
	stallPatience = group.MaxTimeout + 5*time.Minute
)

// awaitRollout is group.Wait with bounds.
func awaitRollout(ctx context.Context, store *clientv3.Client, name string, revision int, changed func(rollout.Status), lost func(error)) (rollout.Status, error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	limit := time.AfterFunc(storePatience, func() {
		giveUp(fmt.Errorf("%s: revision %d is stored, but its rollout makes no visible progress; check 'nodectl nodes', and follow it again with 'nodectl group status %[1]s --wait'", name, revision))
	})
	defer limit.Stop()
	var last *rollout.Status // nil while the store is away
	return group.Wait(ctx, store, name, revision, func(s rollout.Status) {
		if last == nil || !slices.Equal(last.Members, s.Members) {
			limit.Reset(stallPatience)
		}
		last = &s
		changed(s)
	}, func(err error) {
		if last != nil {
			limit.Reset(storePatience)
		}
		last = nil
		lost(err)
	})
}

// conclude follows a revision, and judges the application that it leaves: also after a revert.
func (g groupVerbs) conclude(ctx context.Context, store *clientv3.Client, c *group.Catalog, name string, r rollout.Revision) error {
	failure := g.follow(ctx, store, name, r.Number)
	if failure == nil && r.Digest == "" {
		g.removeImages(ctx, c, name)
	}
	if failure == nil {
		return g.repair(ctx, store, c, name)
	}
	statuses, _ := group.ListCurrent(ctx, store) // the failure is what counts
	at := slices.IndexFunc(statuses, func(s rollout.Status) bool { return s.Name == name && s.Target.Is(r) && s.Failure != nil })
	if at < 0 || len(r.Services) == 0 {
		return failure
	}
	g.printLastOutput(ctx, store, c, statuses[at])
	if statuses[at].Phase != rollout.Reverted {
		return failure
	}
	if err := g.repair(ctx, store, c, name); err != nil {
		return fmt.Errorf("%w; after the revert, %w", failure, err)
	}
	return failure
}

// printLastOutput asks the node that has failed. The reason in the store is too public for what a container has printed.
func (g groupVerbs) printLastOutput(ctx context.Context, store *clientv3.Client, c *group.Catalog, s rollout.Status) {
	entries, _, _ := registry.List(ctx, store) // the failure is reported without it
	for _, e := range entries {
		if e.Name != s.Failure.Node || e.Status == nil {
			continue
		}
		request := askAbout(c, s.Name, "foresee", foreseeTimeout)
		request.Bodies = map[string][]byte{e.Name: fmt.Appendf(nil, `{"Output": true, "Document": %q}`, s.Target.Digest)}
		fanout.Run(ctx, request, []registry.Node{e.Node}, fanout.Handler[serviceProblem]{
			Object: func(node string, p serviceProblem) {
				for line := range strings.Lines(p.Output) {
					g.say("  %s/%s | %s", node, p.Service, strings.TrimRight(line, "\r\n"))
				}
			},
			End: func(string, error) {},
		})
	}
}
