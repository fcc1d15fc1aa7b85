package succession

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// This file decides whether a server can take a lost cluster, and what its node and its context are called.

const afresh = "to erase it, run 'sudo nodectl reset' on it"

// A Server is what a host says of itself. It is the zero value for one that is still to be installed.
type Server struct {
	// IsMember says that it is in a cluster, or that its config names one.
	IsMember bool
	// Node is the zero value unless it has joined.
	Node registry.Node
	// HasRehearsed also holds after it has left the cluster of that rehearsal.
	HasRehearsed bool
	// Journal is the zero value unless a recovery has made its cluster.
	Journal CommandJournal
}

// A RestoreRequest has the options that a repeated command must not change. Each may be the zero value.
type RestoreRequest struct {
	Name, Snapshot string
	// As names the one lost node whose place and name the server takes.
	As          string
	Subnet      netip.Prefix
	IsRehearsal bool
}

// OfCluster takes the journal in JournalFile, and the fingerprints of the CAs that its node trusts. It drops the journal of
// another cluster.
func (j CommandJournal) OfCluster(cas []string) CommandJournal {
	if j.CA != "" && !slices.Contains(cas, j.CA) {
		return CommandJournal{}
	}
	return j
}

// Check refuses a member, unless the same command has made it one.
func (s Server) Check(r RestoreRequest) error {
	switch {
	case !s.IsMember && s.HasRehearsed && !r.IsRehearsal:
		return errors.New("it has rehearsed a recovery, so its applications would reach nothing and get no backups; " + afresh)
	case !s.IsMember:
		return nil
	case s.Node.Name == "":
		return errors.New("its /etc/corebox/cluster.conf names a cluster; remove that file, and repeat this command")
	case s.Journal.Snapshot == "":
		return fmt.Errorf("it is already the node %s of a cluster, and a recovery needs a server that is in none; %s", s.Node.Name, afresh)
	case !strings.HasPrefix(s.Journal.Snapshot, r.Snapshot):
		return fmt.Errorf("it has begun the recovery from the snapshot %.8s; leave --snapshot out or, %s", s.Journal.Snapshot, afresh)
	case r.Name != "" && r.Name != s.Node.Name:
		return fmt.Errorf("it has begun the recovery as %s, and --name does not rename it", s.Node.Name)
	case r.Subnet.IsValid() && !r.Subnet.Contains(s.Node.Address):
		return fmt.Errorf("it has begun the recovery, and --subnet does not change its address %s", s.Node.Address)
	case s.Journal.As != "" && s.Journal.As != s.Node.Name:
		return fmt.Errorf("only %s goes on with this recovery, and 'nodectl replace --lost' brings the other nodes back", s.Journal.As)
	}
	return s.Journal.checkKind(r.IsRehearsal, r.As)
}

// Name returns the name of the server's node. The only lost node passes its own on, because projects may name it.
func (s Server) Name(r RestoreRequest, lost savedcluster.Cluster, hostname string) string {
	if len(lost.Nodes) == 1 {
		hostname = lost.Nodes[0].Name
	}
	return cmp.Or(s.Node.Name, r.As, r.Name, hostname)
}

// Predecessors returns the clusters that must not respond. latest is what the saved cluster or a successor has saved last.
func (s Server) Predecessors(r RestoreRequest, lost, latest savedcluster.Cluster) []savedcluster.Cluster {
	switch {
	case r.IsRehearsal:
		return nil
	case s.IsMember: // the latest cluster is its own
		return []savedcluster.Cluster{lost}
	}
	return []savedcluster.Cluster{lost, latest}
}

// PreferredContext chooses among the contexts of one cluster, and returns "" if there is none.
func PreferredContext(all []string, current, node string) string {
	for _, name := range []string{current, node} {
		if slices.Contains(all, name) {
			return name
		}
	}
	return cmp.Or(all...)
}

// ContextName takes a context of the new cluster and one of the lost cluster, or "". Projects and scripts may have the latter's
// name, which a rehearsal must leave to the real cluster. isNew says that it is neither of the two.
func (r RestoreRequest) ContextName(node, ofNew, ofLost string) (name string, isNew bool) {
	switch {
	case ofNew != "":
		return ofNew, false
	case r.IsRehearsal:
		return node + "-rehearsal", true
	case ofLost != "":
		return ofLost, false
	}
	return node, true
}
