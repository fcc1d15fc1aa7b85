package plan

import (
	"errors"
	"fmt"

	"github.com/corebox-os/corebox/pkg/app/oldsite"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// CheckAtRest refuses a move while the latest revision of an application has not settled.
func CheckAtRest(words advice.Words, name string, status rollout.Status, latest rollout.Revision) error {
	if !status.Settled() || !status.Target.Is(latest) {
		return fmt.Errorf("%s is in a rollout; wait for its end, which %s shows", words.Subject(name), words.Quote("status", name))
	}
	return nil
}

// A Departure has the services that a move takes to the node To.
type Departure struct {
	Services   []Departing
	To         string
	HasBackups bool // some service of the application has
	Loss       Loss
}

// A Departing is a service of a Departure.
type Departing struct {
	Name     string
	DataNode project.DataNode
	// IsThere says that its DataNode is the move's target, and IsLost that its DataNode is down or gone.
	HasData, IsOnSeveralNodes, IsThere, IsLost bool
}

// Source returns the one node that has the data to move.
func (d Departure) Source(words advice.Words) (from project.DataNode, err error) {
	hasData, isLost := false, false
	for _, s := range d.Services {
		hasData = hasData || s.HasData
		switch {
		case !s.HasData && s.IsOnSeveralNodes:
			return from, fmt.Errorf("service %s runs on several nodes, and cannot be moved; give it the constraints of the service whose data it mounts, or 'x-corebox: {volumes: per-node}' to leave it behind", s.Name)
		case !s.HasData, s.IsThere:
		case from != project.DataNode{} && from != s.DataNode:
			return from, fmt.Errorf("the services have data on %s and on %s; move them one after the other", from.Node, s.DataNode.Node)
		default:
			from, isLost = s.DataNode, s.IsLost
		}
	}
	switch first := d.Services[0].Name; {
	case !hasData:
		return from, fmt.Errorf("service %s has no data; change its constraints to move it", first)
	case from == project.DataNode{}:
		return from, fmt.Errorf("service %s is on %s already", first, d.To)
	case isLost && !d.HasBackups:
		return from, fmt.Errorf("the data is on %s, which is down or gone, and has no backup; %s", from.Node, d.Loss.advise(words, d.To))
	case isLost:
		return from, fmt.Errorf("the data is on %s, which is down or gone; restore a backup with %s, or wait for that node", from.Node, words.Quote("restore", d.Loss.Application, first, "--to", d.To))
	}
	return from, nil
}

// CheckMoveIn refuses the options and the role with which no application can move in.
func (i Intent) CheckMoveIn(isDeployer bool) error {
	switch {
	case isDeployer:
		return errors.New("--adopt from another host needs the role operator")
	case len(i.Source.Files) == 0:
		return errors.New("--adopt needs the project's Compose file; give -f FILE")
	case i.NoWait, i.Database != "":
		return errors.New("--adopt from another host cannot be combined with --no-wait or --upgrade-database")
	}
	return nil
}

// An OldHost is the host that an application moves in from.
type OldHost struct {
	Name, Project, Architecture string
	IsActive                    bool // the project runs there
}

// CheckFirstMove keeps a repeated command from replacing the data of a running application with the data from before its move.
// hasMovedIn says that its history has a move since its last removal. A history without a removal may be too short to tell.
func (h OldHost) CheckFirstMove(words advice.Words, name string, hasMovedIn, wasRemoved bool) error {
	if hasMovedIn || !wasRemoved && !h.IsActive {
		const format = "%s runs here already, and the data on %s may be older; deploy without --adopt or, to move in again, first run %s"
		return fmt.Errorf(format, words.Subject(name), h.Name, words.Quote("rm", name))
	}
	return nil
}

// CheckData refuses a move without data, and a rehearsal on data that the site uses.
func (h OldHost) CheckData(i Intent, m oldsite.Match) error {
	switch {
	case len(m.Remote) > 0 && i.MoveIn.Rehearses:
		return fmt.Errorf("a rehearsal would use %s together with the site on %s, because it is on a network file system; rehearse with another volume", m.Remote[0].Mount, h.Name)
	case len(m.Copies) == 0:
		return fmt.Errorf("the project %s on %s has no data for these services, so deploy without --adopt", h.Project, h.Name)
	}
	return nil
}

// CheckArchitecture refuses a node with another architecture.
func (h OldHost) CheckArchitecture(node, architecture string) error {
	if architecture != h.Architecture {
		return fmt.Errorf("%s has the architecture %s and %s has %s, so the images and the files of databases do not fit; deploy anew, and load dumps", h.Name, h.Architecture, node, architecture)
	}
	return nil
}

// NodeOfArrivals returns the one node that gets the data of the services which move in.
func NodeOfArrivals(arriving []project.Entry) (node string, err error) {
	for _, e := range arriving {
		if e.DataNode.Node == "" || node != "" && e.DataNode.Node != node {
			return "", fmt.Errorf("service %s would not have its data on one node with the others; move in to one node, and move the services afterwards", e.Name)
		}
		node = e.DataNode.Node
	}
	return node, nil
}
