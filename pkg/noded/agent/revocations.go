package agent

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

const (
	revocationsTopic = "revoked SSH keys"
	// revocationRetry is for a key that is the last way in. A group may bring another.
	revocationRetry = 20 * time.Second
)

// runRevocations makes sshd refuse the keys that the cluster has revoked.
func runRevocations(ctx context.Context, env *Env) error {
	stored := newCell[[]revocation.Record](nil)
	stop := start(ctx, func(ctx context.Context) {
		followRecords(ctx, env, layout.RevokedKeys, func(byDigest map[string]revocation.Record) { stored.set(slices.Collect(maps.Values(byDigest))) })
	})
	defer stop()
	for {
		records, changed := stored.get()
		err := revoke(ctx, env, records)
		env.Report(revocationsTopic, err)
		var retry <-chan time.Time
		if err != nil {
			retry = time.After(revocationRetry)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-retry:
		}
	}
}

// revoke starts a process only if there is something to do.
func revoke(ctx context.Context, env *Env, records []revocation.Record) error {
	file, _ := os.ReadFile(env.Root.Path(revocation.ClusterFile)) // the process reports more than its absence
	pending := revocation.Pending(file, records)
	if len(pending) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	response, err := provision.Query{Revocations: pending}.Ask(ctx)
	if err == nil && len(response.Held) > 0 {
		err = fmt.Errorf("%s still logs in, because no administrator could without it; give an administrator of this node another key", strings.Join(response.Held, ", "))
	}
	return err
}
