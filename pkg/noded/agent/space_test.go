package agent

import (
	"context"
	"errors"
	"path"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A fullDisk has the applications a, b and c, and one that has left the node.
type fullDisk struct {
	roomMaker
	mu        sync.Mutex
	shortfall int // how many steps it takes to have free space
	steps     []string
}

func newFullDisk(f fixture) *fullDisk {
	for group, services := range map[string]string{"a": "[{}]", "a-gone": "[]", "b": "[{}]", "c": "[{}]"} {
		f.write(path.Join(project.DataDir, group, "parts/1"), "")
		f.write(project.AssignmentPath(group), `{"services": `+services+`}`)
	}
	d := &fullDisk{roomMaker: roomMaker{Env: f.Env}}
	d.isShort = func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return len(d.steps) < d.shortfall
	}
	d.pruneCache = func(context.Context) error {
		d.take("cache")
		return errors.New("the builder is away")
	}
	d.recreate = func(_ context.Context, group string) (project.Verdict, error) {
		d.take(group)
		return project.Verdict{Problem: "it is damaged"}, nil
	}
	return d
}

func (d *fullDisk) take(step string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.steps = append(d.steps, step)
}

// stepsWithin begins with a new shortfall.
func (d *fullDisk) stepsWithin(span time.Duration, shortfall int) []string {
	d.mu.Lock()
	d.steps, d.shortfall = nil, shortfall
	d.mu.Unlock()
	time.Sleep(span)
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.steps)
}

func TestOnlyAsMuchGivesWayAsItTakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, local.State{})
		d := newFullDisk(f)
		f.start(d.run)
		require.Empty(t, d.stepsWithin(time.Hour, 0))
		require.Equal(t, []string{"cache"}, d.stepsWithin(time.Hour, 1))
		require.Equal(t, []string{"cache", "a", "b"}, d.stepsWithin(time.Hour, 3), "a failure keeps no other from giving way")
		require.Equal(t, []string{"cache", "a", "b", "c"}, d.stepsWithin(roomPause, 100), "a disk that stays full gets a pause")
	})
}

func TestAnApplicationThatCannotGiveWayIsNamed(t *testing.T) {
	d := newFullDisk(newFixture(t, local.State{}))
	d.shortfall = 2
	require.ErrorContains(t, d.makeRoom(t.Context()), "a: it is damaged")
}
