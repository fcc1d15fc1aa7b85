package health

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAStopIsNotJudgedByTheClientsOfTheService(t *testing.T) {
	service := func(name string, replicas int, isChanged bool) spec.Service {
		return spec.Service{Service: &project.Service{Name: name}, Replicas: replicas, Changed: isChanged}
	}
	beside := func(others ...spec.Service) []string {
		r := spec.Request{Purpose: spec.Trial, Services: append(others, service("app", 1, false))}
		return Bystanders(state.Status{}, r, state.TrialRecord{Healthy: []string{"app", "db"}})
	}
	require.Empty(t, beside(service("db", 0, true)))
	require.Equal(t, []string{"app"}, beside(service("db", 1, true)))
	require.Equal(t, []string{"app"}, beside(service("db", 1, true), service("mail", 0, true)))
}
