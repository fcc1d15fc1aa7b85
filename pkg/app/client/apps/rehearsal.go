package apps

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// awaitRehearsal returns when a node has confined its applications, after the cluster's record of a rehearsal was written.
func (c *Client) awaitRehearsal(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	last := checkConfined(ctx, c.Store, node)
	for last != nil && clock.Sleep(ctx, 200*time.Millisecond) {
		if err := checkConfined(ctx, c.Store, node); ctx.Err() == nil {
			last = err
		}
	}
	if last != nil {
		return fmt.Errorf("cannot confine the applications on %s for the rehearsal, so none is started: %w", node, last)
	}
	return nil
}

func checkConfined(ctx context.Context, store clientv3.KV, node string) error {
	entries, _, err := registry.List(ctx, store)
	if err != nil {
		return err
	}
	for _, e := range entries {
		for _, f := range judge.Node(e.Name, e.Status) {
			switch {
			case e.Name != node || f.Kind != rehearsal.Kind:
			case f.Severity == finding.Warning:
				return nil
			default:
				return f
			}
		}
	}
	return errors.New("the node has not confirmed it; it may be down")
}
