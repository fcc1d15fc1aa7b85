package omaha

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"
)

// A Kind is a step of an update.
type Kind int

// The steps, in order. Every update that started must end in Completed, Failed or Cancelled:
// Nebraska offers a node nothing else until then.
const (
	DownloadStarted Kind = iota + 1
	DownloadFinished
	Installed // the reboot is pending
	Completed // the new version runs and is blessed
	Failed
	Cancelled // dropped through no fault of the release; Nebraska knows it only as an error
)

// MaxReason is the length, in bytes, to which a failure's reason is cut.
const MaxReason = 1024

// An Event reports a step of the update from Previous to Version.
type Event struct {
	Kind     Kind
	Version  string
	Previous string
	Reason   string // for Failed and Cancelled
}

// Declined ends a grant that the node will not use. To Nebraska every offer is a grant, and
// one that times out or ends in an error can disable the whole group. This event is what
// update_engine sends after every boot: a completion without versions, which blames nobody.
func Declined() Event { return Event{Kind: Completed} }

// An EventRequest is an Event on the wire.
type EventRequest struct {
	Type      int    `xml:"eventtype,attr"`
	Result    int    `xml:"eventresult,attr"`
	ErrorCode int64  `xml:"errorcode,attr,omitempty"`
	Previous  string `xml:"previousversion,attr,omitempty"`
	Next      string `xml:"nextversion,attr,omitempty"`
	Reason    string `xml:"_reason,attr,omitempty"` // corebox
}

const (
	typeComplete         = 3
	typeDownloadStarted  = 13
	typeDownloadFinished = 14
	typeInstalled        = 800

	resultError    = 0
	resultSuccess  = 1
	resultRebooted = 2

	codeGenericError = 1
	codeCancelled    = 1000 // corebox; update_engine does not use it
)

func (e Event) request() (EventRequest, error) {
	r := EventRequest{Result: resultSuccess, Previous: ToSemver(e.Previous), Next: ToSemver(e.Version)}
	switch e.Kind {
	case DownloadStarted:
		r.Type = typeDownloadStarted
	case DownloadFinished:
		r.Type = typeDownloadFinished
	case Installed:
		r.Type = typeInstalled // not update_engine's 3/1, which Nebraska takes for Completed outside Flatcar
	case Completed:
		r.Type, r.Result = typeComplete, resultRebooted
	case Failed:
		r.Type, r.Result, r.ErrorCode = typeComplete, resultError, codeGenericError
		r.Reason = Printable(e.Reason, MaxReason)
	case Cancelled:
		r.Type, r.Result, r.ErrorCode = typeComplete, resultError, codeCancelled
		r.Reason = Printable(e.Reason, MaxReason)
	default:
		return r, fmt.Errorf("cannot report an event of kind %d", e.Kind)
	}
	return r, nil
}

// Event decodes the event; ok is false if it is not a step of an update.
func (r EventRequest) Event() (e Event, ok bool) {
	e = Event{Version: FromSemver(r.Next), Previous: FromSemver(r.Previous)}
	switch {
	case r.Result == resultError && r.ErrorCode == codeCancelled:
		e.Kind, e.Reason = Cancelled, Printable(r.Reason, MaxReason)
	case r.Type != 0 && r.Result == resultError:
		e.Kind, e.Reason = Failed, cmp.Or(Printable(r.Reason, MaxReason), fmt.Sprintf("error code %d", r.ErrorCode))
	case r.Type == typeComplete && r.Result == resultRebooted:
		e.Kind = Completed
	case r.Result != resultSuccess:
	case r.Type == typeDownloadStarted:
		e.Kind = DownloadStarted
	case r.Type == typeDownloadFinished:
		e.Kind = DownloadFinished
	case r.Type == typeInstalled, r.Type == typeComplete:
		e.Kind = Installed
	}
	return e, e.Kind != 0
}

// Printable cuts text from a peer to at most limit bytes, and replaces control characters
// by spaces, so that it can be stored, logged and shown on a terminal.
func Printable(text string, limit int) string {
	text = strings.ToValidUTF8(text[:min(len(text), limit)], "")
	return strings.Clone(strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return ' '
		}
		return r
	}, text))
}
