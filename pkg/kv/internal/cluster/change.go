package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/raft/v3/raftpb"
)

// A Verb is what a Step does.
type Verb string

// The verbs, and what of Step.Member they look at.
const (
	Add     Verb = "add"     // all
	Promote Verb = "promote" // the id of a learner, which votes from now on
	Demote  Verb = "demote"  // the id of a voter, which goes on as a learner
	Update  Verb = "update"  // the id and the new peer URLs
	Remove  Verb = "remove"  // the id, which never comes back
)

// A Step changes one member.
type Step struct {
	Verb   Verb   `json:"verb"`
	Member Member `json:"member"`
}

// A Change is one entry of the log that changes members, all steps at once.
type Change struct {
	// Request is how whoever asked finds the answer.
	Request uint64 `json:"request"`
	// After is Cluster.Changed as it was when the change was found to be good. It does
	// nothing when another one came in between, so it may be asked for twice.
	After uint64 `json:"after"`
	Steps []Step `json:"steps"`
}

// ErrOvertaken says that the members changed since the change was made.
var ErrOvertaken = errors.New("the membership changed concurrently")

// Raft returns the change for the log.
func (c Change) Raft() (*raftpb.ConfChangeV2, error) {
	context, err := json.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("cannot encode a membership change: %w", err)
	}
	v2 := &raftpb.ConfChangeV2{Context: context}
	for _, step := range c.Steps {
		kind := raftpb.ConfChangeAddNode
		switch {
		case step.Verb == Remove:
			kind = raftpb.ConfChangeRemoveNode
		case step.Verb == Update:
			kind = raftpb.ConfChangeUpdateNode
		case step.Verb == Demote, step.Verb == Add && step.Member.IsLearner:
			kind = raftpb.ConfChangeAddLearnerNode
		}
		v2.Changes = append(v2.Changes, &raftpb.ConfChangeSingle{Type: &kind, NodeId: &step.Member.ID})
	}
	return v2, nil
}

// Apply returns the cluster after a change by the entry index, or the error for the client
// when it cannot be.
func (c *Cluster) Apply(change Change, index uint64) (*Cluster, error) {
	if change.After != c.Changed {
		return nil, ErrOvertaken
	}
	next := *c
	for _, step := range change.Steps {
		if err := next.step(step); err != nil {
			return nil, err
		}
	}
	if len(next.Voters()) == 0 {
		return nil, rpctypes.ErrGRPCMemberNotEnoughStarted
	}
	next.Changed = index
	return &next, nil
}

func (c *Cluster) step(s Step) error {
	id := s.Member.ID
	old := c.Member(id)
	if s.Verb == Add {
		switch {
		case slices.Contains(c.Removed, id):
			return rpctypes.ErrGRPCMemberNotFound
		case old != nil:
			return rpctypes.ErrGRPCMemberExist
		case c.taken(id, s.Member.PeerURLs):
			return rpctypes.ErrGRPCPeerURLExist
		}
		if s.Member.Returning {
			c.Returning = append(slices.Clone(c.Returning), id)
		}
		c.Members = append(slices.Clone(c.Members), s.Member.Wire())
		slices.SortFunc(c.Members, byID)
		return nil
	}
	if old == nil {
		return rpctypes.ErrGRPCMemberNotFound
	}
	if s.Verb != Update {
		c.Returning = slices.DeleteFunc(slices.Clone(c.Returning), func(r uint64) bool { return r == id })
	}
	switch s.Verb {
	case Promote:
		if !old.IsLearner {
			return rpctypes.ErrGRPCMemberNotLearner
		}
		*c = *c.edit(id, func(m *etcdserverpb.Member) { m.IsLearner = false })
	case Demote:
		*c = *c.edit(id, func(m *etcdserverpb.Member) { m.IsLearner = true })
	case Update:
		if c.taken(id, s.Member.PeerURLs) {
			return rpctypes.ErrGRPCPeerURLExist
		}
		*c = *c.edit(id, func(m *etcdserverpb.Member) { m.PeerURLs = s.Member.PeerURLs })
	case Remove:
		c.Members = slices.DeleteFunc(slices.Clone(c.Members), func(m *etcdserverpb.Member) bool { return m.ID == id })
		c.Removed = append(slices.Clone(c.Removed), id)
		slices.Sort(c.Removed)
	default:
		return fmt.Errorf("cannot %q a member: not supported by this version", s.Verb)
	}
	return nil
}

// taken says whether another member is reached at one of the URLs.
func (c *Cluster) taken(id uint64, urls []string) bool {
	return slices.ContainsFunc(c.Members, func(m *etcdserverpb.Member) bool { return m.ID != id && shares(m, urls) })
}
