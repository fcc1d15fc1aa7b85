package kvctl

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A scriptedCluster fails requests with its errors, one after the other, and then succeeds.
type scriptedCluster struct {
	clientv3.Cluster
	promote, remove []error
	removals        int
}

var remaining = []*pb.Member{{ID: 2}}

func nextError(script *[]error) error {
	if len(*script) == 0 {
		return nil
	}
	err := (*script)[0]
	*script = (*script)[1:]
	return err
}

func (c *scriptedCluster) MemberPromote(context.Context, uint64) (*clientv3.MemberPromoteResponse, error) {
	return nil, nextError(&c.promote)
}

func (c *scriptedCluster) MemberRemove(context.Context, uint64) (*clientv3.MemberRemoveResponse, error) {
	c.removals++
	if err := nextError(&c.remove); err != nil {
		return nil, err
	}
	return &clientv3.MemberRemoveResponse{Members: remaining}, nil
}

func (c *scriptedCluster) MemberList(context.Context, ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	return &clientv3.MemberListResponse{Members: remaining}, nil
}

func TestReplacementOutlastsAnElection(t *testing.T) {
	slowLearner := slices.Repeat([]error{rpctypes.ErrMemberLearnerNotReady}, 3600)
	for name, cluster := range map[string]*scriptedCluster{
		"no leader":                     {promote: []error{rpctypes.ErrNoLeader}, remove: []error{rpctypes.ErrNoLeader}},
		"no leader after an hour":       {promote: append(slowLearner, rpctypes.ErrNoLeader)},
		"a broken connection":           {promote: []error{status.Error(codes.Unavailable, "EOF")}},
		"the promotion's reply is lost": {promote: []error{rpctypes.ErrTimeoutDueToConnectionLost, rpctypes.ErrMemberNotLearner}},
		"the removal's reply is lost":   {remove: []error{rpctypes.ErrTimeoutDueToLeaderFail, rpctypes.ErrMemberNotFound}},
		"the quorum is not steady":      {remove: []error{rpctypes.ErrMemberNotEnoughStarted, rpctypes.ErrUnhealthy}},
	} {
		synctest.Test(t, func(t *testing.T) {
			removed, err := promoteAndRemove(t.Context(), cluster, time.Second, 2, 1)
			if err != nil || !slices.Equal(removed.Members, remaining) || len(cluster.promote)+len(cluster.remove) > 0 {
				t.Errorf("%s: got %v, %v", name, removed, err)
			}
		})
	}
}

func TestReplacementKeepsTheOldMemberIfPromotionFails(t *testing.T) {
	for failure, wait := range map[error]time.Duration{
		rpctypes.ErrNoLeader:         time.Minute,
		rpctypes.ErrUnhealthy:        time.Minute,
		rpctypes.ErrMemberNotFound:   0,
		rpctypes.ErrPermissionDenied: 0,
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := &scriptedCluster{promote: slices.Repeat([]error{failure}, 100)}
			start := time.Now()
			_, err := promoteAndRemove(t.Context(), cluster, time.Second, 2, 1)
			if took := time.Since(start); !errors.Is(err, failure) || took != wait || cluster.removals > 0 {
				t.Errorf("%v: got %v after %v and %d removals", failure, err, took, cluster.removals)
			}
		})
	}
}

func TestReplacementDoesNotWaitForEverForALostEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		err := patiently(t.Context(), 5*time.Second, func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})
		if took := time.Since(start); !errors.Is(err, context.DeadlineExceeded) || took != time.Minute {
			t.Errorf("got %v after %v", err, took)
		}
	})
}

func TestNoAdviceRemovesAMemberThatHasNoSuccessor(t *testing.T) {
	for want, got := range map[string]string{
		"the new member b was removed meanwhile":                                                                           nextSteps(rpctypes.ErrMemberNotFound, 0xb, 0xa, false),
		"once the new member runs, finish with 'member promote b'":                                                         nextSteps(context.Canceled, 0xb, 0xa, true),
		"once the new member runs, finish with 'member promote b' and 'member remove a', or cancel with 'member remove b'": nextSteps(context.Canceled, 0xb, 0xa, false),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// The old member may be gone although its removal has failed, so the new one must stay.
func TestNoAdviceCancelsAfterThePromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := &scriptedCluster{remove: slices.Repeat([]error{rpctypes.ErrTimeout}, 100)}
		_, err := promoteAndRemove(t.Context(), cluster, time.Second, 0xb, 0xa)
		if got := nextSteps(err, 0xb, 0xa, false); got != "if 'member list' still shows it, finish with 'member remove a'" {
			t.Errorf("%v: %s", err, got)
		}
	})
}
