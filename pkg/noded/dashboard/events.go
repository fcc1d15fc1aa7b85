package dashboard

import (
	"context"
	"fmt"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
)

const eventsPerPage = 20

// An eventPager lists one page of the events that have each word of a filter.
type eventPager struct {
	filter string
	from   string // the cursor of the page's first event, or "" for the newest

	latest, all []events.Event // all events are read again only when the latest have changed
}

type eventPage struct {
	Events []events.Event `json:"events"`         // newest first
	Next   string         `json:"next,omitempty"` // the cursor of the next page
}

func (p *eventPager) read(ctx context.Context, store clientv3.KV) (eventPage, error) {
	latest, err := events.Latest(ctx, store, eventsPerPage+1, keyspace.Stale())
	if err != nil || p.filter+p.from == "" {
		return p.cut(latest), err
	}
	if !slices.Equal(latest, p.latest) {
		p.all, _, err = events.List(ctx, store, keyspace.Stale())
		if err != nil {
			return eventPage{}, err
		}
		p.latest = latest
	}
	return p.cut(p.all), nil
}

// cut takes events with the oldest first. The page is empty if its first event has been deleted.
func (p *eventPager) cut(all []events.Event) eventPage {
	page, hasBegun := eventPage{Events: []events.Event{}}, p.from == ""
	for _, e := range slices.Backward(lists.Filter(all, p.matches)) {
		hasBegun = hasBegun || cursorOf(e) == p.from
		if len(page.Events) == eventsPerPage {
			page.Next = cursorOf(e)
			break
		}
		if hasBegun {
			page.Events = append(page.Events, e)
		}
	}
	return page
}

func (p *eventPager) matches(e events.Event) bool {
	text := strings.ToLower(fmt.Sprintln(e.Author, e.Role, e.Verb, e.Target, e.Result, e.Node, e.Detail))
	isMissing := func(word string) bool { return !strings.Contains(text, word) }
	return !slices.ContainsFunc(strings.Fields(strings.ToLower(p.filter)), isMissing)
}

// cursorOf needs more than the revision, which all events of one transaction share.
func cursorOf(e events.Event) string { return fmt.Sprint(e.Revision, e.Restored, " ", e.Target) }
