// Package door decides whom sshd listens to while they have not yet proved who they are:
// how many at once, and who has failed so often that they must wait. It is pure: the time
// and the addresses come in as values.
package door

import (
	"errors"
	"fmt"
	"net/netip"
	"time"
)

// What a failure costs its source, when that starts to count, and the most it can be.
const (
	CostOfRefusal = 5 * time.Second // no key fitted
	CostOfSilence = time.Second     // nothing was tried, as by a scanner or a health check
	barredFrom    = 15 * time.Second
	mostPenalty   = 10 * time.Minute
	mostSources   = 1 << 16 // remembered at a time
)

// ErrBusy is the error when everybody inside has as much right to be there.
var ErrBusy = errors.New("too many connections are logging in")

// A Door knows who is logging in. It is not for use by several goroutines at once.
type Door struct {
	Limit     int // of connections that are logging in
	PerSource int // the same for one source; 0: no limit of its own
	// Bits4 and Bits6 are the lengths of the prefixes that PerSource counts by.
	Bits4, Bits6 int

	last    ID
	inside  []visitor // the longest there first
	penalty map[netip.Prefix]*penalty
}

// An ID names one connection; 0 is none.
type ID int

type visitor struct {
	id     ID
	source netip.Prefix
	from   netip.Addr
}

type penalty struct {
	until    time.Time
	isBarred bool
}

// Enter lets a connection in, or says why not. When all places are taken, it may be at the
// cost of another one, evicted, from the source that has the most: so one machine cannot
// keep everybody else out.
func (d *Door) Enter(from netip.Addr, now time.Time) (id, evicted ID, err error) {
	source := sourceOf(from)
	if p := d.penalty[source]; p != nil && p.isBarred && now.Before(p.until) {
		return 0, 0, fmt.Errorf("%s failed too often and is blocked for %s", source, p.until.Sub(now).Round(time.Second))
	}
	if d.PerSource > 0 && d.neighbours(from) >= d.PerSource {
		return 0, 0, ErrBusy
	}
	if len(d.inside) >= d.Limit {
		if evicted = d.greediest(source); evicted == 0 {
			return 0, 0, ErrBusy
		}
		d.Leave(evicted)
	}
	d.last++
	d.inside = append(d.inside, visitor{d.last, source, from.Unmap().WithZone("")})
	return d.last, evicted, nil
}

// neighbours counts those inside who are in one block of addresses with from.
func (d *Door) neighbours(from netip.Addr) (count int) {
	from = from.Unmap()
	bits := d.Bits4
	if from.Is6() {
		bits = d.Bits6
	}
	block, _ := from.Prefix(bits)
	for _, v := range d.inside {
		if block.Contains(v.from) {
			count++
		}
	}
	return count
}

// greediest returns the oldest connection of the source with the most of them, or 0 when
// newcomer would then have as many.
func (d *Door) greediest(newcomer netip.Prefix) ID {
	count := map[netip.Prefix]int{}
	for _, v := range d.inside {
		count[v.source]++
	}
	var oldest ID
	most := count[newcomer] + 1
	for _, v := range d.inside {
		if count[v.source] > most {
			oldest, most = v.id, count[v.source]
		}
	}
	return oldest
}

// Leave gives a place free: the connection has logged in, or is gone.
func (d *Door) Leave(id ID) {
	for i, v := range d.inside {
		if v.id == id {
			d.inside = append(d.inside[:i], d.inside[i+1:]...)
			return
		}
	}
}

// Fail adds to what a source has to wait.
func (d *Door) Fail(from netip.Addr, cost time.Duration, now time.Time) {
	source := sourceOf(from)
	p := d.penalty[source]
	if p == nil || now.After(p.until) {
		if len(d.penalty) >= mostSources {
			d.forget(now)
		}
		if d.penalty == nil || len(d.penalty) >= mostSources {
			d.penalty = map[netip.Prefix]*penalty{}
		}
		p = &penalty{until: now}
		d.penalty[source] = p
	}
	p.until = p.until.Add(cost)
	if limit := now.Add(mostPenalty); p.until.After(limit) {
		p.until = limit
	}
	p.isBarred = p.isBarred || !p.until.Before(now.Add(barredFrom))
}

func (d *Door) forget(now time.Time) {
	for source, p := range d.penalty {
		if now.After(p.until) {
			delete(d.penalty, source)
		}
	}
}

// sourceOf takes the addresses together that one customer of a network provider has.
func sourceOf(from netip.Addr) netip.Prefix {
	from = from.Unmap().WithZone("")
	bits := 32
	if from.Is6() {
		bits = 64
	}
	source, _ := from.Prefix(bits)
	return source
}
