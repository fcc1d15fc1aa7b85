package agent

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/internal/lock"
)

// The gate's probe is tested here, beside the other tests that need a real kvd.
func TestProbeTellsALostQuorumFromABrokenMember(t *testing.T) {
	t.Parallel()
	members := store(t, 2)
	probe := func() string {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		err := lock.Probe(ctx, config.KV{Endpoints: []string{members[0].endpoint}})
		return fmt.Sprintf("failed %v, outage %v", err != nil, errors.Is(err, lock.ErrOutage))
	}
	await(t, "failed false", probe)
	members[1].stop()
	await(t, "failed true, outage true", probe)
	members[0].stop()
	await(t, "failed true, outage false", probe)
}
