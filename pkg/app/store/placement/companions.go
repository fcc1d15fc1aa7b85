package placement

import (
	"errors"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file keeps a service with another whose data it mounts, or which it can reach only on its own node.

// TieCompanions gives such a service the other's data node, so that no node which matches later gets it alone.
func (p Request) TieCompanions() {
	for tied := true; tied; { // a companion may have companions
		tied = false
		for i := range p.Entries {
			for j, other := range p.Entries {
				if p.mayTie(i) && p.accompanies(i, j) {
					p.Entries[i].DataNode, tied = other.DataNode, true
				}
			}
		}
	}
}

func (p Request) mayTie(i int) bool {
	s := p.Services[i]
	if p.Entries[i].DataNode != (project.DataNode{}) || s.PerNode || s.Lock != nil {
		return false
	}
	// A stored revision may lack the tie. A tie without an effect would make its unchanged project a new revision.
	keepsRevision := p.Unchanged && p.earlier(s.Name).DataNode == project.DataNode{} && len(p.NodesOf(i)) == 1
	return !keepsRevision
}

// accompanies reports whether the ith service belongs on the data node of the jth. A service whose file asks for other
// nodes does not, and is refused with the ways to get what it asks for.
func (p Request) accompanies(i, j int) bool {
	s, other, nodes := p.Services[i], p.Services[j], p.NodesOf(i)
	canRunThere := slices.ContainsFunc(nodes, func(n registry.Node) bool { return asDataNode(n) == p.Entries[j].DataNode })
	if !canRunThere || !needs(s, other) {
		return false
	}
	old := p.earlier(s.Name)
	wasConfined := old.DataNode != project.DataNode{} || old.IsTied || old.Beside[other.Name] != ""
	isNew := old.Name == ""
	isPlacedAlike := slices.Equal(p.Entries[i].Constraints, p.Entries[j].Constraints)
	return len(nodes) == 1 || s.Once || wasConfined || isNew && isPlacedAlike
}

func needs(s, other project.Service) bool {
	return s.Beside[other.Name] != "" || s.SharedWith(other) != ""
}

// earlier returns the zero value for a new service.
func (p Request) earlier(name string) Earlier {
	return lists.First(p.Before, func(old Earlier) bool { return old.Name == name })
}

// besideEarlierData narrows the nodes for new data to the node that has all the project's other data, if there is such a
// node. So a file without constraints can still grow when the cluster has.
func (p Request) besideEarlierData(i int, nodes []registry.Node) []registry.Node {
	old := p.earlier(p.Entries[i].Name)
	ranEverywhere := old.Name != "" && old.DataNode == project.DataNode{}
	if ranEverywhere || slices.ContainsFunc(p.Entries, func(e project.Entry) bool { return len(e.Constraints) > 0 }) {
		return nodes
	}
	withData := slices.DeleteFunc(slices.Clone(nodes), func(n registry.Node) bool {
		return !slices.ContainsFunc(p.Before, func(other Earlier) bool { return len(other.Data) > 0 && other.DataNode == asDataNode(n) })
	})
	if len(withData) == 1 {
		return withData
	}
	return nodes
}

// A split is a node on which a service would run without the writer of data that it mounts.
type split struct {
	node, writer, data string
	isOld              bool // the revision in effect has it too
}

func (s split) String() string {
	return fmt.Sprintf("shares %s with service %s, and on %s it would have a separate copy; give both the same deploy.placement.constraints or, if the nodes share that path or need not, add 'x-corebox: {volumes: per-node}'",
		s.data, s.writer, s.node)
}

func (p Request) splits(i int) (all []split) {
	s := p.Services[i]
	for _, writer := range p.Services {
		data := s.SharedWith(writer)
		if data == "" || s.PerNode {
			continue
		}
		wasShared := p.earlier(s.Name).SharedWith(p.earlier(writer.Name).Service) != ""
		for _, n := range p.NodesOf(i) {
			wasApart := slices.Contains(p.Ran[s.Name], n.Name) && !slices.Contains(p.Ran[writer.Name], n.Name)
			if !p.runsOn(writer.Name, n) {
				all = append(all, split{n.Name, writer.Name, data, wasShared && wasApart})
			}
		}
	}
	return all
}

// checkSplits refuses a new split, unless the operator lets the service start without the data.
func (p Request) checkSplits(i int) error {
	for _, s := range p.splits(i) {
		// Of two writers, the writer that leaves needs the consent, and placeData has asked for that.
		isMutual := p.Services[p.index(s.writer)].SharedWith(p.Services[i]) != ""
		isAgreed := slices.Contains(p.MayMove, p.Entries[i].Name) || isMutual && slices.Contains(p.MayMove, s.writer)
		maySplit := slices.Contains(p.MaySplit, p.Entries[i].Name) || slices.Contains(p.MaySplit, s.writer)
		if !s.isOld && !isAgreed && !maySplit {
			return errors.New(s.String())
		}
	}
	return nil
}

// checkSharers comes BEFORE placeData, whose advice would split the data of two services that have no node in common.
func (p Request) checkSharers(i int) error {
	for _, s := range p.splits(i) {
		canMeet := slices.ContainsFunc(p.NodesOf(i), func(n registry.Node) bool { return p.runsOn(s.writer, n) })
		if !canMeet {
			return p.checkSplits(i)
		}
	}
	return nil
}
