package appstatus

import (
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/judge"
)

// CheckServing is Verdict for some services, or for all. isNew says that a failing one has started meanwhile.
func (a Application) CheckServing(names []string, elapsed time.Duration) (isNew bool, err error) {
	var expected judge.Health
	for _, s := range a.Services {
		if !s.IsIdle() && (len(names) == 0 || slices.Contains(names, s.Name)) {
			expected.Services = append(expected.Services, s.Name)
		}
	}
	failures, _, isNew := a.Verdict(expected, elapsed)
	if len(failures) > 0 {
		return isNew, failures[0]
	}
	return false, nil
}
