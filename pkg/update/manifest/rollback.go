package manifest

import (
	"errors"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/esp"
)

// A Rollback is the publisher's decision that nodes which run a withdrawn release return to
// an older one. It is the only downgrade that a node makes without an operator.
type Rollback struct {
	Decided time.Time `json:"decided"`
	// To names the version for each channel. Nodes on other channels stay where they are.
	To map[string]string `json:"to"`
}

// RollbackTarget returns the release to which a node on a channel must return from the
// version that it runs. If that release was rolled back too, it follows the decisions to their
// end. The result is older than running and is not withdrawn; its waves and pauses do NOT apply.
// m must be the node's view, from For.
func (m Manifest) RollbackTarget(running, channel string) (Release, bool) {
	current, _ := m.Find(running)
	for current.Withdrawn != "" && current.Rollback != nil {
		target, published := m.Find(current.Rollback.To[channel])
		if !published || esp.CompareVersions(target.Image.Version, current.Image.Version) >= 0 {
			break
		}
		if target.Withdrawn == "" {
			return target, true
		}
		current = target
	}
	return Release{}, false
}

func (r Release) validateRollback() error {
	if r.Rollback == nil {
		return nil
	}
	if r.Withdrawn == "" {
		return errors.New("it is rolled back but not withdrawn")
	}
	for channel, version := range r.Rollback.To {
		if err := ValidChannel(channel); err != nil {
			return err
		}
		if err := ValidVersion(version); err != nil {
			return err
		}
		if esp.CompareVersions(version, r.Image.Version) >= 0 {
			return fmt.Errorf("it is rolled back to %s, which is not older", version)
		}
	}
	return nil
}
