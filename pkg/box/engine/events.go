package engine

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/events"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// kept is how many events are there for those who ask for the past.
const kept = 256

// Events tells what happened to all who listen.
type Events struct {
	mu        sync.Mutex
	past      []events.Message
	listeners map[chan events.Message]bool
}

func newEvents() *Events { return &Events{listeners: map[chan events.Message]bool{}} }

// Listen returns what happened since a time, and a channel with what happens from now on. A
// listener who does not read loses events. end closes the channel.
func (e *Events) Listen(since time.Time) (past []events.Message, next <-chan events.Message, end func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	past = lists.Filter(e.past, func(m events.Message) bool { return m.TimeNano >= since.UnixNano() })
	listener := make(chan events.Message, kept)
	e.listeners[listener] = true
	return past, listener, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.listeners[listener] {
			delete(e.listeners, listener)
			close(listener)
		}
	}
}

// Tell says that something happened to something.
func (e *Events) Tell(kind events.Type, action events.Action, id string, attributes map[string]string) {
	now := time.Now()
	m := events.Message{
		Type: kind, Action: action, Actor: events.Actor{ID: id, Attributes: attributes},
		Scope: "local", Time: now.Unix(), TimeNano: now.UnixNano(),
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.past = append(e.past, m); len(e.past) > kept {
		e.past = slices.Delete(e.past, 0, 1)
	}
	for listener := range e.listeners {
		select {
		case listener <- m:
		default:
		}
	}
}

// Container says that something happened to a container.
func (e *Events) Container(action events.Action, r *Record, more map[string]string) {
	attributes := with(r.Config.Labels, "name", r.Name) // images such as Red Hat's have a label "name"
	attributes["image"] = r.Config.Image
	maps.Copy(attributes, more)
	e.Tell(events.ContainerEventType, action, r.ID, attributes)
}

// tellNetworks tells that a container has come to its networks, or left them.
func (e *Engine) tellNetworks(action events.Action, r *Record) {
	for name := range r.Networks {
		if n, err := e.Networks.Find(name); err == nil {
			e.Events.Tell(events.NetworkEventType, action, n.ID, map[string]string{"container": r.ID, "name": n.Name, "type": n.Driver})
		}
	}
}
