package rollout

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/control/stage"
)

// maxUnreported is how long a soak goes on for a canary that does not report its last checks, because
// a workstation drives. Such a node runs its health checks once a minute.
const maxUnreported = 90 * time.Second

// Checks returns how far the canaries are with the checks that end a soak. See registry.Observations.SoakChecks for its name.
func (b Batch) Checks(soak string, checksOf func(node string) map[string]bool) (all stage.Checks) {
	for _, node := range b.Nodes {
		switch isDone, isReported := checksOf(node)[soak]; {
		case !isReported:
			all = max(all, stage.Unreported)
		case !isDone:
			all = stage.Checking
		}
	}
	return all
}

// haveShownAll reports whether the canaries' findings have each problem that began in a soak whose time has been over for some time.
func haveShownAll(checks stage.Checks, over time.Duration) bool {
	return checks == stage.Checked || checks == stage.Unreported && over >= maxUnreported
}

// afterSoaking adds the time since the last write to the batch, if that is worth a write. Readers then know the time
// that is left without comparing clocks, and a coordinator that takes over goes on with the soak.
func (b Batch) afterSoaking(age, soak time.Duration) (next Batch, changed bool) {
	const writes = 30
	interval := min(max(soak/writes, time.Second), time.Minute)
	if age < interval && !b.Closes { // an operator may have lengthened a soak whose time was over
		return b, false
	}
	b.Soaked, b.Closes = b.Soaked+age, false
	return b, true
}

// SoakLeft returns how much longer the canaries must stay healthy, or 0 outside that time. It may be a minute too long.
func (r Rollout) SoakLeft() time.Duration {
	if !r.Batch.Soaks || r.Batch.Closes || len(r.ailingCanaries()) > 0 {
		return 0
	}
	return max(r.Target.Strategy.Soak-r.Batch.Soaked, time.Second).Round(time.Second)
}

func (r Rollout) ailingCanaries() []string {
	return slices.DeleteFunc(slices.Clone(r.Batch.Nodes), func(node string) bool { return r.Ailing[node] == "" })
}

// Promoted returns the rollout after an operator has ended its soak.
func (r Rollout) Promoted() (Rollout, error) {
	switch {
	case r.Batch.IsCanary && !r.Batch.Soaks:
		return r, errors.New("the canaries do not have the revision yet")
	case !r.Batch.Soaks:
		return r, errors.New("no canary is soaking")
	case len(r.Ailing) > 0:
		node := slices.Min(slices.Collect(maps.Keys(r.Ailing)))
		return r, fmt.Errorf("%s has a problem: %s", node, r.Ailing[node])
	}
	r.Batch = Batch{Number: r.Batch.Number}
	return r, nil
}
