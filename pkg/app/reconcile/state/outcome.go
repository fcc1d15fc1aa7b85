package state

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/box/entrance"
)

// A Return has what the node has observed while a transaction went back. The transaction's last sentence comes from it.
type Return struct {
	// Contacts are the outside servers to which the application has connected while it was closed.
	Contacts entrance.Contacts `json:"contacts,omitzero"`
	// Replaced are the services that could not get their old containers back.
	Replaced []string `json:"replaced,omitempty"`
	// LeftToRestore are the paths whose data has not gone back, because a restore was about to replace it.
	LeftToRestore []string `json:"leftToRestore,omitempty"`
	// Lack is a sentence on a service that did not serve as before when the application opened.
	Lack string `json:"lack,omitempty"`
}

// Outcome says of a failed transaction what is back and what is not, once it has ended.
func (t Transaction) Outcome() string {
	clauses := []string{"the old version is back with its data"}
	if t.Return.Lack != "" {
		clauses[0] = "the data is back, but the old version did not work yet when the application opened: " + t.Return.Lack
	}
	if left := t.Return.LeftToRestore; len(left) > 0 {
		clauses[0] = "the data in " + FilesOf(left).String() + " has not gone back, because the restore that took over was interrupted; run that restore again"
	}
	if t.IsAllBack() && t.Return.Lack == "" {
		clauses[0] += ", and no acknowledged write is lost"
	}
	clauses = slices.Concat(clauses, t.Return.missing(), t.WayBack.missing())
	if kept := t.WayBack.Kept; kept.Count > 0 {
		clauses = append(clauses, "what others have written meanwhile to "+kept.String()+" has stayed")
	}
	switch leftovers := FilesOf(t.WayBack.Leftovers); {
	case leftovers.Count > 0:
		clauses = append(clauses, "what the new version has written is in "+leftovers.String()+", which 'appctl leftovers' lists")
	case t.HasLeftovers:
		clauses = append(clauses, "what the new version has written stays on the node, and 'appctl leftovers' lists it")
	}
	if t.WayBack.HasDeleted {
		clauses = append(clauses, "some of the new version's files were deleted, because the disk was short of space")
	}
	return strings.Join(clauses, "; ")
}

// IsAllBack reports whether the node has seen nothing of a failed transaction that has not gone back, or may not have.
func (t Transaction) IsAllBack() bool {
	return len(t.Return.missing())+len(t.WayBack.missing())+len(t.Return.LeftToRestore) == 0
}

// missing returns a clause for each thing that has not gone back, or may not have.
func (r Return) missing() (clauses []string) {
	if peers := r.Contacts.Peers; len(peers) > 0 {
		clauses = append(clauses, describePeers(peers)+" during the upgrade, and what was changed there or fetched from there has not gone back")
	}
	if r.Contacts.IsIncomplete {
		clauses = append(clauses, "the node does not know all outside servers to which the new version has connected, and what it did there has not gone back")
	}
	if len(r.Replaced) > 0 {
		const format = "%s %s got new containers, so the files in no mount are not back, and those that look like data are a leftover"
		clauses = append(clauses, fmt.Sprintf(format, english.PluralWord(len(r.Replaced), "service", ""), english.WordSeries(r.Replaced, "and")))
	}
	return clauses
}

// missing returns a clause for the files in which the writes of others may have gone back too.
func (w WayBack) missing() (clauses []string) {
	if w.Mixed.Count > 0 {
		clauses = append(clauses, "others have written to "+w.Mixed.String()+" too, and their writes have gone back with those of the new version")
	}
	if w.Unknown.Count > 0 {
		clauses = append(clauses, "the node cannot tell who has changed "+w.Unknown.String()+", and has taken those changes back")
	}
	return clauses
}

// describePeers names the first few.
func describePeers(peers []entrance.Peer) string {
	const named = 5
	var items []string
	for i, p := range peers[:min(len(peers), named)] {
		if i == 0 || p.Service != peers[i-1].Service {
			items = append(items, fmt.Sprintf("service %s has connected to %s", p.Service, p.Address))
		} else {
			items = append(items, "to "+p.Address.String())
		}
	}
	if more := len(peers) - named; more > 0 {
		items = append(items, fmt.Sprintf("to %d more servers", more))
	}
	return english.WordSeries(items, "and")
}
