package stage

import (
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Known is what the coordinator knows besides the state of the rollouts.
type Known struct {
	Details   map[string][]Details // by document, in the order of its services
	Queues    map[string][]string  // by node
	Legacy    map[string]bool      // by node
	Abilities map[string]int       // of the nodes that are up
	Harm      map[string]Harm      // by group
	Bars      map[string]Bars      // by node, as they are stored
	Handoffs  map[string]Handoff   // by group
	// TurnAges says by ID how long each turn has been as it is. The turns beside it change the rest of its node's record.
	TurnAges map[string]time.Duration
}

// BarsPrefix + NODE is the key of a node's Bars.
const BarsPrefix = layout.Rollouts + "bars/"

// Bars has a Bar for each group that has displaced something on a node while it was down.
type Bars map[string]Bar

// A Bar names the services that a node must not put to use, until a turn has stopped them.
type Bar struct {
	Held string `json:"held"` // the documents that the node may have, separated by spaces
	Stop string `json:"stop"` // the shares of StopAllBut, separated by spaces
}

// Covers reports whether the bar is for a service of an assignment.
func (b Bar) Covers(a project.Assignment, s project.Assigned) bool {
	return b.isAbout(a.Document) && b.stops(s.Part)
}

func (b Bar) isAbout(document string) bool {
	return slices.Contains(strings.Split(b.Held, " "), document)
}

func (b Bar) stops(part string) bool {
	return slices.ContainsFunc(strings.Fields(b.Stop), func(share string) bool { return !project.ParseShare(share).Keeps(part) })
}

// Bar returns what a node's bar has to become.
func (p Plan) Bar(n Node) Bar {
	if !n.Bar.isAbout(n.Held.Document) {
		n.Bar = Bar{} // a turn has ended it
	}
	share, needed := p.Stop(n)
	leaves := len(p.Goal.Services) == 0 && n.Held.Document != ""
	// The goal may have returned to this node, while the successor that it was barred for still runs.
	if !needed && !leaves && !p.displacesElsewhere(n) {
		return Bar{}
	}
	stops := strings.Fields(n.Bar.Stop)
	if needed && !slices.Contains(stops, share.String()) {
		stops = append(stops, share.String())
	}
	if len(stops) == 0 {
		return Bar{}
	}
	documents := append(strings.Fields(n.Bar.Held), n.Held.Document)
	for _, tried := range []project.Share{n.Trying, n.Failed} { // the node may have confirmed it, and not said so
		if tried.Document != "" && tried.Document != p.Goal.Document {
			documents = append(documents, tried.Document)
		}
	}
	slices.Sort(documents)
	return Bar{Held: strings.Join(slices.Compact(documents), " "), Stop: strings.Join(stops, " ")}
}

func (p Plan) displacesElsewhere(n Node) bool {
	return slices.ContainsFunc(p.Nodes, func(other Node) bool {
		return other.Facts[project.NameLabel] != n.Facts[project.NameLabel] && p.contested(other) != 0
	})
}
