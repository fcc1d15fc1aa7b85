package cluster

import (
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// CheckAdd says whether one more member, which does not run yet, could cost the cluster its
// quorum: etcd's strict check. steady says who has been heard of for a while.
func (c *Cluster) CheckAdd(learner bool, steady func(id uint64) bool) error {
	voters := c.Voters()
	quorum := (len(voters)+1)/2 + 1
	started := c.started(voters)
	// A lone member may always get a second: how else would it become three?
	if !learner && started < quorum && !(started == 1 && len(voters) == 1) {
		return rpctypes.ErrGRPCMemberNotEnoughStarted
	}
	if active := slices.DeleteFunc(voters, func(id uint64) bool { return !steady(id) }); len(voters) > 1 && len(active) < quorum {
		return rpctypes.ErrGRPCUnhealthy
	}
	return nil
}

// CheckRemove says whether the others could go on without a member, which is there or not.
func (c *Cluster) CheckRemove(id uint64, there bool, steady func(id uint64) bool) error {
	m := c.Member(id)
	if m == nil {
		return rpctypes.ErrGRPCMemberNotFound
	}
	if m.IsLearner {
		return nil
	}
	left := slices.DeleteFunc(c.Voters(), func(voter uint64) bool { return voter == id })
	quorum := len(left)/2 + 1
	if c.started(left) < quorum {
		return rpctypes.ErrGRPCMemberNotEnoughStarted
	}
	if !there {
		return nil // it is no part of what holds the cluster up
	}
	if active := slices.DeleteFunc(left, func(voter uint64) bool { return !steady(voter) }); len(active) < quorum {
		return rpctypes.ErrGRPCUnhealthy
	}
	return nil
}

func (c *Cluster) started(ids []uint64) int {
	return lists.Count(ids, func(id uint64) bool { return started(c.Member(id)) })
}

// started says whether a member has ever told the cluster about itself, or was named when
// the cluster began.
func started(m *etcdserverpb.Member) bool { return m.Name != "" }
