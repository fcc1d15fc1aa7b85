package backup

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
)

func TestSnapshotsFollowWrites(t *testing.T) {
	withSite(t, func(s *site) {
		s.start()
		s.ship(2)
		s.holds("s1 l1-1 l2-3")
		s.reports(3, "")
		s.pass(3 * snapshotInterval)
		s.holds("s1 s3 l1-1 l2-3")
		if status := s.shipper.Status(); !status.Active || status.Lag != 0 || status.Failures != 0 || time.Since(status.Snapshot) < snapshotInterval {
			s.t.Errorf("the status is %+v", status)
		}
		s.apply(1)
		s.stop()
		s.holds("s1 s3 l1-1 l2-3 l4-4")
		if shipped := s.tail.Shipped(); shipped != 4 {
			s.t.Errorf("the tail is released up to %d", shipped)
		}
	})
}

func TestOnlyAConfirmedLeaderShips(t *testing.T) {
	for want, change := range map[string]func(*memberState){
		"no longer the leader":          func(m *memberState) { m.follows = true },
		"cannot confirm the leadership": func(m *memberState) { m.cutOff = true },
		"not agreed on a store ID":      func(m *memberState) { m.store = 0 },
	} {
		withSite(t, func(s *site) {
			s.member.change(change)
			s.start()
			if _, err := s.tail.Demand(s.t.Context()); !strings.Contains(fmt.Sprint(err), want) {
				s.t.Errorf("got %v, want %q", err, want)
			}
			s.holds("")
		})
	}
}

func TestDeposedLeaderShipsWhatItHasAndStops(t *testing.T) {
	withSite(t, func(s *site) {
		s.start()
		s.member.change(func(m *memberState) { m.follows = true })
		s.ship(1)
		s.ship(1)
		s.pass(2 * snapshotInterval)
		s.holds("s1 l1-1 l2-2")
		if status := s.shipper.Status(); status != (Status{}) {
			s.t.Errorf("the status is %+v", status)
		}
	})
}

func TestWhichChainsTheNextLeaderContinues(t *testing.T) {
	// putBack gives the member other entries under the same indexes.
	putBack := func(s *site, last uint64) {
		s.tail = tail.New(1 << 20)
		for index := uint64(1); index <= last; index++ {
			s.tail.Append(tail.Entry{Index: index, Term: 2, Time: time.Now(), Revision: int64(index), Data: fmt.Append(nil, index)})
		}
		s.member.change(func(m *memberState) { m.applied = last })
	}
	const old = "s1 l1-1 l2-2 l3-3"
	for name, test := range map[string]struct {
		change func(*site)
		want   string
	}{
		"its own":             {func(s *site) { s.apply(1) }, old + " l4-4"},
		"another recipient":   {func(s *site) { s.apply(1); s.encrypt() }, old + "; s4 l4-4"},
		"no more encryption":  {func(s *site) { s.apply(1); s.config.Recipients = nil }, old + "; s4 l4-4"},
		"without a snapshot":  {func(s *site) { s.apply(1); s.lose("s1") }, "l1-1 l2-2 l3-3; s4 l4-4"},
		"with a gap":          {func(s *site) { s.apply(1); s.lose("l2-2") }, "s1 l1-1 l3-3; s4 l4-4"},
		"without logs":        {func(s *site) { s.lose("l1-1"); s.lose("l2-2"); s.lose("l3-3") }, "s1; s3 l3-3"},
		"older than the tail": {func(s *site) { s.apply(3); s.tail.Release(5) }, old + "; s6 l5-5 l6-6"},
		"of another store":    {func(s *site) { s.member.change(func(m *memberState) { m.store++ }) }, old + " / s3 l3-3"},
		"ahead of the store":  {func(s *site) { putBack(s, 2) }, old + " / s2 l1-1 l2-2"},
		"with other entries":  {func(s *site) { putBack(s, 4) }, old + " / s4 l1-1 l2-4"},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, func(s *site) {
				s.encrypt()
				s.start()
				s.ship(1)
				s.ship(1)
				s.stop()
				test.change(s)
				for range 2 { // the leader after it continues in any case
					s.start()
					s.holds(test.want)
					s.reports(int64(s.tail.Newest()), "")
				}
			})
		})
	}
}

func TestFailingTargetShowsInTheStatus(t *testing.T) {
	withSite(t, func(s *site) {
		s.bucket.refuse("snapshot")
		s.start()
		s.ship(1)
		s.reports(0, "cannot store a snapshot")
		if status := s.shipper.Status(); status.Lag != logInterval || status.Failures == 0 {
			s.t.Errorf("without a snapshot, the status is %+v", status)
		}
		s.bucket.refuse()
		s.pass(10 * logInterval)
		s.reports(2, "")

		s.bucket.refuse("log")
		s.ship(1)
		s.reports(2, "cannot store the log")
		if lag := s.shipper.Status().Lag; lag != logInterval {
			s.t.Errorf("the lag is %v", lag)
		}
		s.bucket.refuse()
		s.pass(logInterval)
		s.reports(3, "")
	})
}

func TestLagAloneIsAProblem(t *testing.T) {
	withSite(t, func(s *site) {
		s.member.change(func(m *memberState) { m.store = 0 })
		s.start()
		s.pass(6 * logInterval)
		s.reports(0, "")
		s.pass(logInterval)
		s.reports(0, "7m0s behind")
	})
}

func TestDroppedEntriesStartANewChain(t *testing.T) {
	withSite(t, func(s *site) {
		s.start()
		s.member.change(func(m *memberState) { m.applied += 3 })
		s.ship(1)
		s.holds("s1 l1-1; s5 l5-5")
		s.reports(5, "")
	})
}

func TestOnlyADeletedSnapshotIsReplaced(t *testing.T) {
	withSite(t, func(s *site) {
		s.start()
		s.ship(1)
		s.pass(13 * logInterval)
		s.bucket.change(func() { s.bucket.unreadable = true })
		s.pass(13 * logInterval)
		s.bucket.change(func() { s.bucket.unreadable = false })
		s.holds("s1 l1-1 l2-2")

		s.lose("s1")
		s.bucket.refuse("snapshot")
		s.pass(13 * logInterval)
		s.reports(0, "cannot store a snapshot")
		if s.shipper.Status().Lag == 0 {
			s.t.Error("there is no lag, although nothing can be restored")
		}
		s.bucket.refuse()
		s.pass(10 * logInterval)
		s.holds("s2 l1-1 l2-2")
	})
}

func TestBackupOnDemand(t *testing.T) {
	withSite(t, func(s *site) {
		demand := func(want string) {
			s.t.Helper()
			s.apply(1)
			start := time.Now()
			got := fmt.Sprint(s.tail.Demand(s.t.Context()))
			if !strings.Contains(got, want) || time.Since(start) > 0 {
				s.t.Errorf("got %s after %v, want %q", got, time.Since(start), want)
			}
			synctest.Wait() // the shipper tries again after it has responded
		}
		s.start()
		demand("2 <nil>")
		s.holds("s1 s2 l1-1 l2-2")
		s.bucket.refuse("log")
		demand("cannot store the log")
		s.reports(2, "cannot store the log")
		s.bucket.refuse()
		s.member.change(func(m *memberState) { m.filling = true })
		demand("nearly filled up meanwhile")
		s.holds("s1 s2 l1-1 l2-2 l3-4")
		s.pass(2 * logInterval) // a disk that was low before does not stop the next attempt
		s.holds("s1 s2 s4 l1-1 l2-2 l3-4")
	})
}

func TestLogEndsWhereTheClockGoesBack(t *testing.T) {
	withSite(t, func(s *site) {
		s.start()
		for i, offset := range []time.Duration{2, 2, 3, 1, 4, 5} {
			s.tail.Append(tail.Entry{Index: uint64(2 + i), Time: time.Now().Add(offset)})
		}
		s.pass(logInterval)
		s.holds("s1 l1-1 l2-4 l5-5 l6-7")
	})
}
