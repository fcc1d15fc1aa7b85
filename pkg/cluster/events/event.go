// Package events records who has changed what in a cluster. See docs/adr/0254-events.md.
//
// Every client of the store has the Interceptor, which adds the event to the transaction of a change. Code that writes only says
// more about it, with With. A node reports what it does for a caller through its Outbox. On each replica, a Keeper moves those
// reports into the list, copies the list to the journal, and enforces its limit.
package events

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/corebox-os/corebox/pkg/base/redact"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The limits of the list. Its size follows from them, and stays below 15 MiB.
const (
	Limit     = 5000 // events
	maxDetail = 300  // bytes
	maxField  = 100  // bytes, of each other text
)

// An Event is one change. Every role can read it, so NO field may have a secret.
type Event struct {
	// Revision is the store's, and gives the order. A reader sets it.
	Revision int64     `json:"revision,omitempty"`
	Time     time.Time `json:"time"` // by the clock of whoever has stored it
	Author   string    `json:"author"`
	Role     Role      `json:"role"`
	Verb     string    `json:"verb"`   // the command, as it is typed
	Target   string    `json:"target"` // KIND/NAME, or KIND alone
	Result   Result    `json:"result"`
	Detail   string    `json:"detail,omitempty"`
	// Node has reported the event, and vouches for its author. It is empty if the event came with a change of the store.
	Node string `json:"node,omitempty"`
	// Restored counts the events that a recovery has brought back, from 1. Those come before all others.
	Restored int `json:"restored,omitempty"`
}

// A Role says what kind of author an event has.
type Role string

// The roles.
const (
	Operator Role = "operator"
	Deployer Role = "deployer"
	Upgrader Role = "upgrader"
	Node     Role = "node"   // root on a node without a replica
	Engine   Role = "engine" // a member of the group docker on a replica
	Commit   Role = "commit"
	Cluster  Role = "cluster" // which is also the author's name
)

// A Result says how a change has ended.
type Result string

// The results.
const (
	OK      Result = "ok"
	Started Result = "started" // a later event has the outcome
	Failed  Result = "failed"
)

// cleaned returns the event within its limits, and with nothing that steers a terminal.
func (e Event) cleaned() Event {
	e.Author = printable(e.Author, maxField)
	e.Role = Role(printable(string(e.Role), maxField))
	e.Verb = printable(e.Verb, maxField)
	e.Target = printable(redact.URLs(e.Target), maxField)
	e.Result = Result(printable(string(e.Result), maxField))
	e.Detail = printable(redact.URLs(e.Detail), maxDetail)
	e.Node = printable(e.Node, maxField)
	return e
}

func printable(text string, limit int) string {
	const ellipsis = "..."
	text = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit-len(ellipsis)], "") + ellipsis
}

// encode returns the stored form.
func (e Event) encode() []byte {
	e = e.cleaned()
	e.Revision = 0
	e.Time = e.Time.UTC().Truncate(time.Millisecond)
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // which would take six bytes for one
	_ = encoder.Encode(e)        // only a year beyond 9999 fails, and readers skip the empty value
	return bytes.TrimSpace(text.Bytes())
}

// decode reports false for a value that is no event.
func decode(value []byte) (Event, bool) {
	var e Event
	if err := json.Unmarshal(value, &e); err != nil {
		return Event{}, false
	}
	return e.cleaned(), e.Verb != ""
}

// key names the node, the author and the verb, so that a Keeper can choose what to delete without the values.
func (e Event) key(id string) string {
	e = e.cleaned()
	key := layout.Events
	for _, part := range []string{e.Node, e.Author, e.Verb} {
		key += url.PathEscape(cmp.Or(part, "-")) + "/"
	}
	return key + id
}

func inboxKey(id, node string) string { return layout.EventInbox + id + "/" + node + "/" }

const idLength = 16

func newID() string { return rand.Text()[:idLength] }

// joined returns the parts of a detail that are not empty.
func joined(first, second string) string {
	if first == "" || second == "" {
		return first + second
	}
	return first + ", " + second
}
