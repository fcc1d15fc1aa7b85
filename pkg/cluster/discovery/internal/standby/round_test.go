package standby

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/fence"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/lockqueue"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

// A holder has had the lock for a minute, and its units run. Another node waits.
type holder struct {
	*node
	store *kvtest.Store
	other *node
}

func newHolder(t *testing.T) holder {
	h := holder{store: kvtest.New()}
	h.node, h.other = newNodes(t, h.store.Client())
	h.guardIs(fence.Active)
	h.clock += time.Minute
	h.host.last.ofUnits = false
	return h
}

// The events that come before a round.
func idle(h holder)         { h.guardIs(fence.Idle) }
func stopping(h holder)     { h.guardIs(fence.Stopping) }
func yielding(h holder)     { h.yielding = true }
func drained(h holder)      { h.wish.drain = Drained }
func drainUnknown(h holder) { h.wish.drain = Unknown }
func removed(h holder)      { h.wish.removed = true }
func restored(h holder)     { h.wish.removed = false }
func otherUnits(h holder)   { h.wish.lock.Units = []string{"other.service"} }
func shorterTTL(h holder)   { h.wish.lock.TTL /= 2 }
func prepared(h holder)     { h.host.last.ready = h.wish }
func brokenUnits(h holder)  { h.host.last.ofUnits = true }
func restarted(h holder)    { h.place.lease, h.place.ttl = 0, 0 }
func noTerm(h holder)       { require.NoError(h.t, h.files.RemoveTerm()) }
func cutOff(h holder)       { h.clock += ttl }
func expired(h holder)      { h.store.Expire(h.place.lease) }
func storeDown(h holder)    { h.store.Down = true }
func barred(h holder)       { h.barred = true }
func barUnknown(h holder)   { h.barred, h.barErr = false, errors.New("no quorum") }
func unbarred(h holder)     { h.barred = false }
func aRound(h holder)       { h.round(h.t.Context(), h.wish) }
func aMinute(holder)        { time.Sleep(successorWithin) }
func leaves(h holder)       { h.leaveIfIdle(h.t.Context()) }

func otherIsActive(h holder) {
	h.other.guardIs(fence.Active)
	h.other.step()
}

// fixedTerm gives the files a name that leaves no space for that of a temporary file.
func fixedTerm(h holder) {
	text, err := json.Marshal(h.files.Term())
	require.NoError(h.t, err)
	h.files.Name = strings.Repeat("x", 248)
	h.write(lockfile.RunDir+"/"+h.files.Name+fence.TermExtension, string(text))
}

// describeRound takes one, and returns what then holds: of the term, of the node's key, and of the candidate.
func (h holder) describeRound() string {
	lease := h.place.lease
	h.host.wake = make(chan struct{}, 1)
	now, gone := h.round(h.t.Context(), h.wish)
	h.store.Down = false
	queue, err := lockqueue.Read(h.t.Context(), h.place.store, h.place.prefix)
	require.NoError(h.t, err)
	own, isQueued := queue.Find(h.place.key)
	if now.holder {
		require.Equal(h.t, h.place.lease, own.Lease)
		require.EqualValues(h.t, h.wish.lock.TTL/time.Second, h.store.TTLs[own.Lease])
	}
	term := h.files.Term()
	var words []string
	for word, holds := range map[string]bool{
		"runs": h.mayRun(), "ending": term.Ending, "removed": term.Removed, "renewed": term.Expires == h.clock+h.wish.lock.TTL,
		"otherUnits": slices.Contains(term.Lock.Units, "other.service"),
		"first":      isQueued && queue[0].Key == own.Key, "behind": isQueued && queue[0].Key != own.Key,
		"active": own.Active, "unfit": own.Unfit != "", "newLease": h.place.lease != lease,
		"holder": now.holder, "moving": now.moving, "problem": now.problem != nil, "ofUnits": now.ofUnits, "gone": gone,
		"yielding": h.yielding, "barred": h.candidate.barred, "startsGuard": len(h.host.wake) > 0,
	} {
		if holds {
			words = append(words, word)
		}
	}
	return strings.Join(words, " ")
}

func TestWhatARoundDoes(t *testing.T) {
	type events = []func(holder)
	const goesOn, handsOver = "runs renewed first active holder", "ending renewed first holder moving yielding"
	for name, c := range map[string]struct {
		before events
		want   string
	}{
		"nothing happens":              {nil, goesOn},
		"the units are broken":         {events{brokenUnits}, goesOn + " ofUnits"},
		"the guard has not started":    {events{idle}, "runs renewed first holder startsGuard"},
		"the store is down":            {events{aRound, func(h holder) { h.clock++ }, brokenUnits, storeDown}, "runs first active problem"},
		"the lease has expired":        {events{expired}, "ending behind active newLease"},
		"a standby's guard still ends": {events{expired, noTerm, stopping}, "behind newLease"},
		"a shorter TTL":                {events{shorterTTL}, goesOn + " newLease"},
		"one without a quorum":         {events{shorterTTL, storeDown}, "runs renewed first problem"},

		"a drain":                       {events{drained}, handsOver + " active unfit"},
		"the units are stopping":        {events{yielding, stopping, barred}, handsOver},
		"they have stopped":             {events{yielding, stopping, aRound, idle}, "behind moving"},
		"the successor is active":       {events{yielding, stopping, aRound, idle, aRound, otherIsActive}, "behind"},
		"the successor takes too long":  {events{yielding, stopping, aRound, idle, aMinute}, "behind"},
		"the key cannot be deleted":     {events{yielding, idle, brokenUnits, storeDown}, "first problem yielding"},
		"noded stops on a holder":       {events{leaves, storeDown}, "runs first problem"},
		"noded stops before the guard":  {events{idle, leaves}, "behind"},
		"noded restarts on a holder":    {events{aRound, restarted, drainUnknown}, goesOn + " newLease"},
		"the drain is not known yet":    {events{idle, leaves, restarted, drainUnknown}, ""},
		"systemd is not prepared yet":   {events{idle, leaves, restarted, otherUnits}, ""},
		"other units, before a reload":  {events{otherUnits}, goesOn},
		"other units, after it":         {events{otherUnits, prepared}, goesOn + " otherUnits"},
		"other units, and no term yet":  {events{otherUnits, idle, noTerm}, "runs renewed otherUnits first holder startsGuard"},
		"a removal, before a reload":    {events{removed}, goesOn + " removed"},
		"a removal, after it":           {events{removed, prepared}, handsOver + " active removed"},
		"a removal without a quorum":    {events{removed, prepared, storeDown}, "ending removed first problem yielding"},
		"nothing is left":               {events{removed, prepared, idle}, "gone"},
		"only the drop-ins are left":    {events{removed, idle}, ""},
		"only the key is left":          {events{removed, prepared, idle, storeDown}, "gone first problem yielding"},
		"the term cannot be ended":      {events{removed, prepared, idle, fixedTerm}, "runs first problem yielding"},
		"the term cannot be extended":   {events{fixedTerm}, "runs first holder problem"},
		"the file is back":              {events{removed, prepared, stopping, aRound, restored, prepared, idle}, "behind"},
		"a bar, within the term":        {events{barred}, goesOn},
		"no bar, after it":              {events{cutOff}, goesOn},
		"a bar, after it":               {events{cutOff, barred, idle}, "first barred yielding"},
		"no answer about a bar":         {events{cutOff, barUnknown, idle}, "first problem"},
		"a barred node":                 {events{cutOff, barred, idle, aRound}, "barred"},
		"no answer about an ending bar": {events{cutOff, barred, idle, aRound, barUnknown}, "barred problem"},
		"the bar has ended":             {events{cutOff, barred, idle, aRound, unbarred}, "behind"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHolder(t)
				for _, event := range c.before {
					event(h)
				}
				require.ElementsMatch(t, strings.Fields(c.want), strings.Fields(h.describeRound()))
			})
		})
	}
}
