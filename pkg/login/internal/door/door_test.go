package door

import (
	"errors"
	"net/netip"
	"testing"
	"time"
)

var (
	one   = netip.MustParseAddr("10.0.0.1")
	two   = netip.MustParseAddr("10.0.0.2")
	start = time.Unix(1e9, 0)
)

func TestOneSourceCannotKeepOthersOut(t *testing.T) {
	d := Door{Limit: 4}
	var ids []ID
	for range 4 {
		id, evicted, err := d.Enter(one, start)
		if err != nil || evicted != 0 {
			t.Fatal(evicted, err)
		}
		ids = append(ids, id)
	}
	if _, _, err := d.Enter(one, start); !errors.Is(err, ErrBusy) {
		t.Errorf("a fifth connection of one source: %v", err)
	}
	if _, evicted, err := d.Enter(two, start); err != nil || evicted != ids[0] {
		t.Errorf("another source evicts %d, %v, want %d", evicted, err, ids[0])
	}
	// 3 and 1: one more would make it 2 and 2, which is fair.
	if _, evicted, err := d.Enter(two, start); err != nil || evicted != ids[1] {
		t.Errorf("a second connection evicts %d, %v, want %d", evicted, err, ids[1])
	}
	if _, _, err := d.Enter(two, start); !errors.Is(err, ErrBusy) {
		t.Errorf("a third connection: %v", err)
	}
	d.Leave(ids[2])
	if _, evicted, err := d.Enter(two, start); err != nil || evicted != 0 {
		t.Errorf("after one left: %d, %v", evicted, err)
	}
}

func TestFail(t *testing.T) {
	d := Door{Limit: 100}
	enter := func(from netip.Addr, after time.Duration) error {
		id, _, err := d.Enter(from, start.Add(after))
		d.Leave(id)
		return err
	}
	for i := range 3 {
		if err := enter(one, 0); err != nil {
			t.Errorf("barred after %d failures: %v", i, err)
		}
		d.Fail(one, CostOfRefusal, start)
	}
	if err := enter(one, 0); err == nil || err.Error() != "10.0.0.1/32 failed too often and is blocked for 15s" {
		t.Errorf("after three failures: %v", err)
	}
	if err := enter(two, 0); err != nil {
		t.Errorf("another source: %v", err)
	}
	if err := enter(one, 16*time.Second); err != nil {
		t.Errorf("after the penalty: %v", err)
	}
	for range 1000 {
		d.Fail(one, CostOfRefusal, start.Add(time.Minute))
	}
	if err := enter(one, 12*time.Minute); err != nil {
		t.Errorf("a penalty of more than ten minutes: %v", err)
	}
	// A health check every two seconds never adds up.
	for i := range 1000 {
		at := time.Duration(2*i) * time.Second
		if err := enter(two, at); err != nil {
			t.Fatal(err)
		}
		d.Fail(two, CostOfSilence, start.Add(at))
	}
}

func TestSourceOf(t *testing.T) {
	for address, want := range map[string]string{"::ffff:10.0.0.1": "10.0.0.1/32", "2001:db8::1:2:3:4": "2001:db8::/64", "fe80::1%eth0": "fe80::/64"} {
		if got := sourceOf(netip.MustParseAddr(address)).String(); got != want {
			t.Errorf("sourceOf(%s) = %s", address, got)
		}
	}
}

func TestManySources(t *testing.T) {
	d := Door{Limit: 1}
	address := netip.MustParseAddr("10.0.0.0")
	for range mostSources + 10 {
		d.Fail(address, CostOfSilence, start)
		address = address.Next()
	}
	if len(d.penalty) > mostSources {
		t.Errorf("%d sources are remembered", len(d.penalty))
	}
}
