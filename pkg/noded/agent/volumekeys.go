package agent

import (
	"context"
	"errors"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/escrow"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// runVolumeKeys keeps the generated keys of encrypted volumes deposited with the cluster, which backs them up.
// It repeats that now and then, because the store may have been restored from a backup.
func runVolumeKeys(ctx context.Context, env *Env) error {
	const retry, repeat, patience = 5 * time.Second, time.Hour, time.Minute
	report := env.reporter()
	for due := time.Now(); ; {
		pause := retry
		err := depositGeneratedKeys(string(env.Root), func(k escrow.VolumeKey) error {
			return escrow.DepositVolumeKey(ctx, env.Access.TLS(), secretSources(env.state.current()), k)
		})
		if err == nil {
			report()
			pause, due = repeat, time.Now().Add(repeat)
		} else if time.Since(due) > patience { // a boot takes a while to reach a quorum
			report(finding.Finding{Kind: "volume keys", Severity: finding.Warning, Cause: "the cluster may lack a copy: " + err.Error()})
		}
		if !clock.Sleep(ctx, pause) {
			return nil
		}
	}
}

// depositGeneratedKeys goes on after one volume's failure.
func depositGeneratedKeys(root string, deposit func(escrow.VolumeKey) error) error {
	keys, failures := provision.GeneratedKeys(root)
	for _, k := range keys {
		err := deposit(escrow.VolumeKey{Volume: k.Volume, UUID: k.UUID, Key: k.Key})
		failures = errors.Join(failures, err)
	}
	return failures
}
