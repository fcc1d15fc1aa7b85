package workload

import (
	"context"
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/census"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// maxSightAge limits the harm of a lost event. The engine drops those of a listener that falls behind.
const maxSightAge = 2 * time.Minute

// A sight is the last inspection of all containers. While all works and the engine reports no event, it stands for the next.
// Otherwise only the healthy containers that have had no event keep their inspections.
type sight struct {
	news news

	wants       []condition.Want
	facts       condition.Facts
	inspections census.Inspections
	at          time.Time // when all containers were inspected; zero if no inspection must be used again
	isInDoubt   bool      // something is broken or changing
}

// news is what FollowEngine tells a sight.
type news struct {
	mu          sync.Mutex
	isFollowing bool
	isComplete  bool            // no event since the last take is missing
	touched     map[string]bool // the IDs of the containers and networks that have had an event
}

func (n *news) setFollowing(isFollowing bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isFollowing, n.isComplete = isFollowing, false
}

func (n *news) touch(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.touched == nil {
		n.touched = map[string]bool{}
	}
	n.touched[id] = true
}

// take comes BEFORE an inspection.
func (n *news) take() (touched map[string]bool, isComplete bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	touched, isComplete = n.touched, n.isComplete
	n.touched, n.isComplete = nil, n.isFollowing
	return touched, isComplete
}

// want comes BEFORE look. New wants must not meet old facts, which a late event would let pass for current.
func (s *sight) want(wants []condition.Want) {
	if !reflect.DeepEqual(wants, s.wants) {
		s.forget()
	}
	s.wants = wants
}

func (s *sight) look(ctx context.Context, c *census.Census, boxd client.APIClient, now time.Time) (condition.Facts, error) {
	touched, isComplete := s.news.take()
	isRecent := isComplete && now.Sub(s.at).Abs() < maxSightAge
	if isRecent && len(touched) == 0 && !s.isInDoubt {
		_, err := boxd.ContainerList(ctx, client.ContainerListOptions{All: true, Limit: 1}) // an engine that hangs sends no event either
		if err != nil {
			s.forget()
			return condition.Facts{}, fmt.Errorf("cannot list the containers: %w", err)
		}
		return s.facts, nil
	}
	sparing, done := s.inspections.Through(boxd, func(last container.InspectResponse) bool {
		return isRecent && !touched[last.ID] && condition.Of(last.State) == condition.Healthy
	})
	defer done()
	facts, err := c.Facts(ctx, sparing, nil)
	if err != nil {
		s.forget()
		return facts, err
	}
	s.facts = facts
	if !isRecent {
		s.at = now
	}
	return facts, nil
}

func (s *sight) forget() { s.facts, s.at = condition.Facts{}, time.Time{} }
