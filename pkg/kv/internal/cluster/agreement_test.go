package cluster

import "testing"

func TestNegotiate(t *testing.T) {
	old, fresh := Founding{ID: 7}, Founding{ID: 9}
	agreed := Agreement{1, old}
	for _, test := range []struct {
		name      string
		now, want Agreement
		other     *Report // nil when it is unreachable
		propose   bool
	}{
		{name: "one member is not upgraded", other: &Report{}},
		{name: "one member is unreachable"},
		{name: "all are upgraded", other: &Report{Level: 1, Applied: 5}, want: Agreement{1, fresh}, propose: true},
		{name: "a lagging member may hold a founding", other: &Report{Level: 1, Applied: 4}, want: Agreement{Level: 1}, propose: true},
		{name: "the leader missed the founding", other: &Report{Level: 1, Applied: 5, Agreement: agreed}, want: agreed, propose: true},
		{name: "a follower missed it", now: agreed, other: &Report{Level: 1, Applied: 5}, want: agreed, propose: true},
		{name: "a newer member waits", now: agreed, other: &Report{Level: 2, Applied: 5, Agreement: agreed}, want: agreed},
		{name: "an outage changes nothing", now: agreed, want: agreed},
		{name: "a rollback", now: agreed, other: &Report{}, want: Agreement{0, old}, propose: true},
	} {
		c := New([]Member{{ID: 1}, {ID: 2}})
		c.Agreement = test.now
		reports := map[uint64]Report{1: {Level: 1, Applied: 5, Agreement: test.now}}
		if test.other != nil {
			reports[2] = *test.other
		}
		if got, propose := c.Negotiate(reports, 5, fresh); got != test.want || propose != test.propose {
			t.Errorf("%s: %+v, propose %t", test.name, got, propose)
		}
	}
}

func TestFirstFoundingStays(t *testing.T) {
	got, err := Agreement{Founding: Founding{ID: 7}}.Merge([]byte(`{"level":1,"founding":{"id":9}}`))
	if err != nil || got != (Agreement{1, Founding{ID: 7}}) {
		t.Error(got, err)
	}
}
