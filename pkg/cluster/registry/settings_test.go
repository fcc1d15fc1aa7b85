package registry

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

func TestLimitsOfSettings(t *testing.T) {
	const year = 366 * 24 * time.Hour
	for _, test := range []struct {
		replicas                       int
		lifetime, heartbeat, reapAfter time.Duration
		valid                          bool
	}{
		{1, 10 * time.Second, time.Second, MinReapAfter, true},
		{15, year, time.Minute, 0, true},
		{0, time.Hour, 0, 0, false},
		{16, time.Hour, 0, 0, false},
		{1, 9 * time.Second, 0, 0, false},
		{1, year + 1, 0, 0, false},
		{1, time.Hour, -time.Second, 0, false},
		{1, time.Hour, 1500 * time.Millisecond, 0, false},
		{1, time.Hour, 61 * time.Second, 0, false},
		{1, time.Hour, 0, MinReapAfter - 1, false},
	} {
		s := Settings{MaxReplicas: test.replicas, CertLifetime: test.lifetime, Heartbeat: test.heartbeat, ReapAfter: test.reapAfter}
		if err := s.Check(); (err == nil) != test.valid {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestWhoHasASeat(t *testing.T) {
	s := Settings{Replicas: map[string]netip.Addr{"n1": {}}, Reserved: map[string]Reservation{"n2": Promoted, "n3": Lost}}
	for _, test := range []struct {
		seats int
		node  Node
		want  bool
	}{
		{4, Node{Name: "n4"}, true},
		{3, Node{Name: "n4"}, false},
		{3, Node{Name: "n2"}, true},
		{4, Node{Name: "n2", WatchOnly: true}, false},
		{4, Node{Name: "n1", Replica: true}, false},
	} {
		s.MaxReplicas = test.seats
		if got := s.HasSeatFor(test.node); got != test.want {
			t.Errorf("%d seats, %+v: got %t", test.seats, test.node, got)
		}
	}
	if got := s.LostReplicas(); !slices.Equal(got, []string{"n3"}) {
		t.Errorf("lost: %q", got)
	}
}
