package inspect

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A deed is the event of one request, for a route whose row has one. The mux records it when the handler returns.
// The handler may complete it, and clears Verb if it has done nothing.
type deed struct {
	events.Event
	record func(events.Event) // may be nil
}

// authorOf takes a request whose certificate has been verified. Only a replica may speak for the cluster.
func (s Server) authorOf(r *http.Request) events.Event {
	author := events.AuthorOf(r.TLS.PeerCertificates[0])
	claimsCluster := r.Header.Get(nodeapi.AuthorHeader) == string(events.Cluster)
	if claimsCluster && author.Role == events.Operator && s.IsReplica(author.Author) {
		return events.Event{Author: string(events.Cluster), Role: events.Cluster}
	}
	return author
}

// watchTransfer records the first request of each kind that sends a service's data away, stops the service or replaces its data.
func (d deed) watchTransfer(conn io.ReadWriter) io.ReadWriter {
	unseen := map[transfer.Verb]string{transfer.Send: "sends its data", transfer.Hold: "stops for a move", transfer.Install: "takes other data"}
	watched := transfer.Watch(conn, func(verb transfer.Verb) {
		if unseen[verb] != "" {
			d.Verb, d.Detail = "cp", unseen[verb]
			d.begin()
			delete(unseen, verb)
		}
	})
	return struct {
		io.Reader
		io.Writer
	}{watched, conn}
}

// newDeed takes the author from a certificate that has been verified.
func (s Server) newDeed(verb string, author events.Event, groups []string) deed {
	d := deed{Event: author, record: s.Record}
	d.Verb, d.Target = verb, "node/"+s.Node
	if len(groups) > 0 {
		d.Target = "group/" + groups[0]
	}
	return d
}

// begin is for what takes long, or may end noded.
func (d *deed) begin() { d.add(events.Started) }

func (d *deed) end(err error) {
	if err != nil {
		d.Result = events.Failed
	}
	d.add(cmp.Or(d.Result, events.OK))
}

func (d *deed) add(result events.Result) {
	if d.Verb == "" || d.record == nil {
		return
	}
	e := d.Event
	e.Result = result
	d.record(e)
}

// endSession leaves out the text of an error, which may quote the command.
func (d *deed) endSession(result console.Result) {
	if d.Verb == "forward" { // it lasts until something breaks it off
		return
	}
	if result.Error != "" || result.Status != 0 {
		d.Result = events.Failed
	}
	if result.Error == "" && result.Status != 0 {
		d.Detail = strings.TrimPrefix(fmt.Sprintf("%s, exit status %d", d.Detail, result.Status), ", ")
	}
}

// publicDetail has a session's path, its ports, or the name of its program. Every role can read it, so it has no argument.
func (s Server) publicDetail(l projectdir.Local, r console.Request) string {
	hide := func(text string) string { return project.Redact(s.Root.SecretRedactor().Replace(text), l.Hidden()) }
	if words := describeAccess(r); len(words) > 0 {
		return hide(strings.Join(words, " "))
	}
	for _, word := range slices.Concat(r.Entrypoint, r.Command) {
		if word != "" {
			return programName(hide(word))
		}
	}
	return ""
}

// programName returns "" for a word that is no plain path, such as a whole command line or an assignment.
func programName(word string) string {
	isOther := func(r rune) bool {
		return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-", r)
	}
	if strings.ContainsFunc(word, isOther) || strings.HasPrefix(word, "-") {
		return ""
	}
	return path.Base(word)
}
