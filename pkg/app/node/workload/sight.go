package workload

import (
	"context"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/census"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// maxSightAge limits the harm of a lost event. The engine drops those of a listener that falls behind.
const maxSightAge = 2 * time.Minute

// A sight is the last inspection of all containers. While all works and the engine reports no event, it stands for the next.
type sight struct {
	// FollowEngine writes these two.
	isFollowing atomic.Bool
	events      atomic.Uint64 // also counts each subscription

	wants     []condition.Want
	facts     condition.Facts
	at        time.Time // zero if the facts must not be used again
	eventsNow uint64    // BEFORE the inspection
}

// want comes BEFORE look. New wants must not meet old facts, which a late event would let pass for current.
func (s *sight) want(wants []condition.Want) {
	if !reflect.DeepEqual(wants, s.wants) {
		s.forget()
	}
	s.wants = wants
}

func (s *sight) look(ctx context.Context, c *census.Census, boxd client.APIClient, now time.Time) (condition.Facts, error) {
	events := s.events.Load()
	isCurrent := s.isFollowing.Load() && events == s.eventsNow && now.Sub(s.at).Abs() < maxSightAge
	if isCurrent {
		_, err := boxd.ContainerList(ctx, client.ContainerListOptions{All: true, Limit: 1}) // an engine that hangs sends no event either
		if err != nil {
			s.forget()
			return condition.Facts{}, fmt.Errorf("cannot list the containers: %w", err)
		}
		return s.facts, nil
	}
	s.forget()
	facts, err := c.Facts(ctx, boxd, nil)
	if err == nil {
		s.facts, s.at, s.eventsNow = facts, now, events
	}
	return facts, err
}

func (s *sight) forget() { s.facts, s.at = condition.Facts{}, time.Time{} }
