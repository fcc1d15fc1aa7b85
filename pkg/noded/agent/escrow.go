package agent

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/escrow"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
)

// runEscrow keeps the key of an encrypted STATE deposited with the cluster. It repeats that now
// and then, because the store may have been restored from a backup.
func runEscrow(ctx context.Context, env *Env) error {
	const pause, repeat, patience = 5 * time.Second, time.Hour, time.Minute
	if _, err := os.Lstat(env.Root.Path(handover.UnlockedFile)); err != nil {
		<-ctx.Done()
		return nil
	}
	var deposited []byte
	var depositedAt time.Time
	for fine := time.Now(); ; {
		deposit, err := os.ReadFile(env.Root.Path(handover.DepositFile))
		isDue := !bytes.Equal(deposit, deposited) || time.Since(depositedAt) > repeat
		if err == nil && isDue {
			err = escrow.Deposit(ctx, env.Access.TLS(), secretSources(env.state.current()), deposit)
			if err == nil {
				deposited, depositedAt = deposit, time.Now()
			}
		}
		// A boot takes a while to write the file and to reach a quorum.
		if err == nil {
			fine = time.Now()
			env.Report("escrow", nil)
		} else if time.Since(fine) > patience {
			env.Report("escrow", fmt.Errorf("cannot deposit the key of STATE: %w", err))
		}
		if !clock.Sleep(ctx, pause) {
			return nil
		}
	}
}
