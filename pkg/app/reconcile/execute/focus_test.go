package execute_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/execute"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// A focusWatcher notes the focus of the look that follows each creation.
type focusWatcher struct {
	execute.Host
	created string
	focuses map[string]string // by service
}

func (w *focusWatcher) Create(ctx context.Context, u decide.Update) ([]string, error) {
	w.created = u.Service.Name
	return w.Host.Create(ctx, u)
}

func (w *focusWatcher) Status(ctx context.Context, r spec.Request) (state.Status, error) {
	if w.created != "" {
		w.focuses[w.created], w.created = r.Focus, ""
	}
	return w.Host.Status(ctx, r)
}

func TestACreationIsFollowedByALookAtItsServiceAlone(t *testing.T) {
	s := newStory(t)
	_, request := s.next(proxy, func(d *definition) { d.version++ })
	s.deadline, s.mayMigrate = s.now.Add(timeout), true
	w := &focusWatcher{Host: s.node, focuses: map[string]string{}}
	_, err := execute.Executor{Host: w, Deadline: s.deadline, Savepoint: s.node}.Converge(t.Context(), request)
	require.NoError(t, err)
	require.NotEmpty(t, w.focuses)
	for service, focus := range w.focuses {
		require.Equal(t, service, focus)
	}
}
