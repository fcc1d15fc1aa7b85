package relay

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

const replica, watcher, stranger = "10.77.0.1", "10.77.0.2", "10.77.0.3"

// testServer takes every address but one for a member's, as if a record had one that it should not.
func testServer() Server {
	return Server{
		Status:   func() Status { return Status{Endpoints: []string{"https://" + replica + ":2379"}} },
		IsMember: func(_ context.Context, a netip.Addr) (bool, error) { return a.String() != stranger, nil },
	}
}

func TestEachRoleReachesOnlyItsPorts(t *testing.T) {
	for role, want := range map[layout.Role]map[string][]int{
		layout.Operator:    {replica: {2376, 2379, 2381, 2382}, watcher: {2376, 2382}},
		layout.Deployer:    {replica: {2379, 2381, 2382}, watcher: {2382}},
		layout.Application: {replica: {2379, 2382}, watcher: {2382}},
		layout.Reader:      {replica: {2379, 2382}, watcher: {2382}},
	} {
		got := map[string][]int{}
		for _, host := range []string{replica, watcher, stranger, "127.0.0.1", "0.0.0.0", "[::1]", "[::ffff:127.0.0.1]", "[fe80::1%lo]", "localhost", ""} {
			for _, port := range []int{0, 22, 2375, 2376, 2379, 2380, 2381, 2382, 5432} {
				if testServer().admit(t.Context(), role, fmt.Sprint(host, ":", port)) == nil {
					got[host] = append(got[host], port)
				}
			}
		}
		require.Equal(t, want, got, role)
	}
}

func TestWithoutTheStoreOnlyReplicasAreKnown(t *testing.T) {
	s := testServer()
	s.IsMember = func(context.Context, netip.Addr) (bool, error) { return true, errors.New("no store") }
	require.NoError(t, s.admit(t.Context(), layout.Operator, replica+":2382"))
	require.ErrorContains(t, s.admit(t.Context(), layout.Operator, watcher+":2382"), "no store")
}

func TestARefusedDestinationIsNotDialed(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	response := httptest.NewRecorder()
	testServer().handle(response, httptest.NewRequest(http.MethodConnect, other.Listener.Addr().String(), nil), layout.Operator)
	require.Equal(t, http.StatusForbidden, response.Code)
}
