package upgrades

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// This file words the events of upgrades. Each node adds one of its own when it gets a release.

const waitsDetail = "it waits until a commit names it"

func (o Order) event(verb Verb, result events.Result, detail string) events.Event {
	if o.Commit != "" {
		detail = strings.TrimSuffix("commit "+o.Commit[:min(len(o.Commit), 12)]+"; "+detail, "; ")
	}
	return events.Event{Verb: string(verb), Target: "release/" + o.Version(), Result: result, Detail: detail}
}

// typed returns options as they are on a command line.
func typed(options map[string]string) []string {
	return lists.Map(slices.Sorted(maps.Keys(options)), func(name string) string { return "--" + name + "=" + options[name] })
}

// event describes a request that has led to some orders.
func (r Request) event(c Caller, next Orders) events.Event {
	options := typed(r.Options)
	if r.Terms.Retry {
		options = append(options, "--retry")
	}
	if r.Terms.Force {
		options = append(options, "--force")
	}
	e := events.Event{Verb: "upgrade --" + string(r.Verb), Target: "upgrades", Result: events.OK, Detail: strings.Join(options, " ")}
	switch r.Verb {
	case HandOver:
		order := next.OrderOf(r.Images)
		if !next.Declared.Admits(order.Version()) {
			e.Detail = strings.TrimPrefix(e.Detail+"; "+waitsDetail, "; ")
		}
		e = order.event(HandOver, events.Started, e.Detail)
	case Adjust:
		e.Verb = string(HandOver)
	case RollBack:
		for _, order := range next.Upgrades {
			if order.Attempt == next.Serial {
				e = order.event(Verb(e.Verb), events.Started, e.Detail)
			}
		}
	}
	e.Author, e.Role = c.Name, events.Upgrader
	if c.IsOperator {
		e.Role = events.Operator
	}
	return e
}

// isRepetition reports whether a request has handed over the same release on the same terms, which is no event.
func (r Request) isRepetition(before, after Orders) bool {
	old, now := before.OrderOf(r.Images), after.OrderOf(r.Images)
	isSameRollout := old.Attempt == now.Attempt && old.Time.Equal(now.Time) // other nodes would have changed the time
	hasSameTerms := old.Now == now.Now && old.Force == now.Force && old.Timeout == now.Timeout && old.Commit == now.Commit && old.Signer == now.Signer
	return r.Verb == HandOver && isSameRollout && hasSameTerms && before.Strategy.Equal(after.Strategy)
}

// Effects says what a declaration does that has led from some orders to others.
func Effects(before, after Orders) string {
	text := cmp.Or(after.Declared.String(), "releases need no commit any more")
	for _, name := range slices.Sorted(maps.Keys(after.Upgrades)) {
		switch order := after.Upgrades[name]; {
		case order.Attempt == before.Upgrades[name].Attempt:
		case order.GoesBack:
			text += "; the cluster takes " + order.Version() + " back"
		default:
			text += "; the cluster rolls out " + order.Version()
		}
	}
	return text
}

// EventOf describes a step of the driver that begins a batch or a soak, ends a rollout, or lets a channel's version wait.
func EventOf(before, after State) (events.Event, bool) {
	for _, name := range slices.Sorted(maps.Keys(after.Orders.Upgrades)) {
		old, now := before.CourseOf(name), after.CourseOf(name)
		isNewPhase := now.Phase != cmp.Or(old.Phase, rollout.Rolling) && now.Phase != ""
		isNewBatch := len(now.Batch.Nodes) > 0 && (now.Batch.Number != old.Batch.Number || now.Batch.Soaks != old.Batch.Soaks)
		if !isNewPhase && !isNewBatch {
			continue
		}
		order, status := after.Orders.Upgrades[name], after.Status(name)
		switch status.Phase {
		case Halted:
			return order.event(HandOver, events.Failed, status.Summary+"; "+status.Failure), true
		case rollout.Done, rollout.Reverted:
			return order.event(HandOver, events.OK, status.Summary), true
		}
		return order.event(HandOver, events.Started, status.Summary), true
	}
	if version := after.WaitingVersion(); version != "" && before.Orders.WaitingSince.IsZero() {
		return Order{Images: []Image{{Version: version}}}.event(HandOver, events.Started, waitsDetail), true
	}
	return events.Event{}, false
}
