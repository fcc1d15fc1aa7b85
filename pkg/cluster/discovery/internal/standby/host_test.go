package standby

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/daemonconfig"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/lockqueue"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

// elsewhere is in no subnet of any host.
const elsewhere = "2001:db8:f10a:7100::9"

// The events that come before an inspection.
func unprepared(h holder)   { h.host.last = report{} }
func hasContainer(h holder) { h.container = true }
func unitIsDown(h holder)   { h.state = "inactive" }
func hasAddress(h holder)   { h.wish.lock.Addresses = []netip.Addr{netip.MustParseAddr(elsewhere)} }

func hasDropIn(h holder) {
	h.write("/run/systemd/generator/worker.service.d/"+lockfile.DropIn, h.wish.lock.DropInText("worker.service"))
}

func fails(verb string) func(holder) { return func(h holder) { h.failing = verb } }

func stored(key, value string) func(holder) { return func(h holder) { h.store.Put(key, value, 0) } }

func TestWhatAnInspectionDoes(t *testing.T) {
	type events = []func(holder)
	claim := func(lock string) func(holder) {
		return stored(lockqueue.Key(lock, "c", "boot"), `{"addresses":["`+elsewhere+`"]}`)
	}
	nodeWith := func(field string) func(holder) {
		return stored(layout.Nodes+"c", fmt.Sprintf(`{"name":"c",%q:%q}`, field, elsewhere))
	}
	for name, c := range map[string]struct {
		before        events
		done, problem string
	}{
		"a holder":                  {events{hasContainer}, "", ""},
		"one without a guard":       {events{hasContainer, idle}, "start", ""},
		"a guard that cannot start": {events{idle, fails("start")}, "", "systemd refuses"},
		"a guard that is stopping":  {events{hasContainer, noTerm, stopping}, "", ""},
		"a standby":                 {events{noTerm, idle}, "", ""},
		"one with a container":      {events{noTerm, idle, hasContainer}, "kill", ""},
		"a term that has expired":   {events{cutOff, idle, hasContainer}, "kill", ""},

		"a new lock":                {events{unprepared, noTerm, idle}, "daemon-reload stop reset-failed wait", ""},
		"one that systemd knows":    {events{unprepared, noTerm, idle, hasDropIn, unitIsDown}, "", ""},
		"one that cannot be loaded": {events{unprepared, idle, fails("daemon-reload")}, "wait", "systemd refuses"},
		"a stray that cannot stop":  {events{unprepared, idle, hasDropIn, fails("stop")}, "", "systemd refuses"},
		"a holder after a restart":  {events{unprepared, hasDropIn}, "", ""},
		"a removed lock":            {events{removed, noTerm, idle, hasDropIn, hasContainer}, "daemon-reload wait", ""},
		"one that systemd has lost": {events{removed, noTerm, idle}, "", ""},
		"no address, and no quorum": {events{unprepared, hasDropIn, storeDown}, "", ""},
		"an address out of reach":   {events{hasAddress, hasDropIn, nodeWith("other")}, "", "cannot carry the address"},
		"one that this lock claims": {events{hasAddress, hasDropIn, claim("worker")}, "", "cannot carry the address"},
		"that of another lock":      {events{hasAddress, hasDropIn, claim("other")}, "", "that of the lock other"},
		"that of a node":            {events{hasAddress, hasDropIn, nodeWith("address")}, "", "that of the node c"},
		"a node's second address":   {events{hasAddress, hasDropIn, nodeWith("secondAddress")}, "", "that of the node c"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHolder(t)
				h.write(daemonconfig.New().Engine.Run+"/runtime/one/state.json", "")
				for _, event := range c.before {
					event(h)
				}
				h.done = nil
				began := time.Now()
				found := h.host.inspect(t.Context(), h.host.last)
				if time.Since(began) > 0 {
					h.done = append(h.done, "wait")
				}
				require.Equal(t, c.done, strings.Join(h.done, " "))
				require.Equal(t, c.problem == "", found.ofUnits)
				if c.problem == "" {
					require.NoError(t, found.problem)
				} else {
					require.Contains(t, fmt.Sprint(found.unfit, found.problem), c.problem)
				}
			})
		})
	}
}

func TestAUnitHasOneLock(t *testing.T) {
	locks := []lockfile.Lock{{Name: "0", Units: []string{"a.service"}}, {Name: "rival", Units: []string{"a.service"}}}
	for i := range MaxLocks {
		locks = append(locks, lockfile.Lock{Name: fmt.Sprint(i + 1)})
	}
	accepted, refused := accept(locks)
	require.Len(t, accepted, MaxLocks)
	require.Equal(t, []string{fmt.Sprint(MaxLocks), "rival"}, slices.Sorted(maps.Keys(refused)))
}
