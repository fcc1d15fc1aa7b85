package kvctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

// maxOutage is how long a replacement waits for a cluster that is unavailable, as in an election.
const maxOutage = time.Minute

// errRemoval leaves open whether the old member is gone: a request that timed out may have taken effect.
var errRemoval = errors.New("cannot remove the old member")

// memberReplace never leaves the cluster with fewer members that have the data than before.
func memberReplace(ctx context.Context, r *request) error {
	id, err := strconv.ParseUint(r.args[0], 16, 64)
	if err != nil {
		return exitcode.Errorf(exitcode.BadArgs, "bad member ID arg (%w), expecting ID in Hex", err)
	}
	if r.String("peer-urls") == "" {
		return exitcode.Errorf(exitcode.BadArgs, "member peer urls not provided")
	}
	old, err := r.findReplaceable(ctx, id)
	if err != nil {
		return err
	}
	added, removedFirst, err := r.addSuccessor(ctx, old)
	if err != nil {
		return err
	}
	_ = r.tool.Out.Flush() // a failed write is reported when the command ends
	next := "The old one is removed once the new one has caught up."
	if removedFirst {
		next = "The old one was down, and has been removed."
	}
	_, _ = fmt.Fprintf(r.tool.Err, "\nStart the new member with these settings. %s\n", next)
	removed, err := promoteAndRemove(ctx, r.store, r.Duration("command-timeout"), added, id)
	if err != nil {
		return fmt.Errorf("%w; %s", err, nextSteps(err, added, id, removedFirst))
	}
	return r.out.Say((*pb.MemberRemoveResponse)(removed), "Member %16x replaced by %16x\n", id, added)
}

// nextSteps says how to go on by hand after promoteAndRemove has failed.
func nextSteps(err error, added, old uint64, removedFirst bool) string {
	switch {
	case errors.Is(err, rpctypes.ErrMemberNotFound):
		return fmt.Sprintf("the new member %x was removed meanwhile", added)
	case errors.Is(err, errRemoval):
		return fmt.Sprintf("if 'member list' still shows it, finish with 'member remove %x'", old)
	case removedFirst:
		return fmt.Sprintf("once the new member runs, finish with 'member promote %x'", added)
	}
	return fmt.Sprintf("once the new member runs, finish with 'member promote %[1]x' and 'member remove %[2]x', or cancel with 'member remove %[1]x'", added, old)
}

// addSuccessor first removes an old member that is down, if nobody can be added while it counts.
func (r *request) addSuccessor(ctx context.Context, old *pb.Member) (added uint64, removedFirst bool, err error) {
	add := func(ctx context.Context) (err error) {
		added, err = r.addMember(ctx, r.args[1], true)
		return err
	}
	first, cancel := r.within(ctx)
	defer cancel()
	err = add(first)
	if !errors.Is(err, rpctypes.ErrUnhealthy) || r.answers(ctx, old) {
		return added, false, err
	}
	timeout := r.Duration("command-timeout")
	if _, err := removeMember(ctx, r.store, timeout, old.GetID()); err != nil {
		return 0, false, err
	}
	if err := patiently(ctx, timeout, add); err != nil {
		return 0, true, fmt.Errorf("%w; member %x was removed: check 'member list', and continue with 'member add --learner'", err, old.GetID())
	}
	return added, true, nil
}

// findReplaceable refuses what would fail only after the old member has been removed.
func (r *request) findReplaceable(ctx context.Context, id uint64) (old *pb.Member, err error) {
	ctx, cancel := r.within(ctx)
	defer cancel()
	list, err := r.store.MemberList(ctx)
	if err != nil {
		return nil, err
	}
	urls := strings.Split(r.String("peer-urls"), ",")
	for _, m := range list.Members {
		switch {
		case m.GetID() == id:
			old = m
		case slices.ContainsFunc(urls, func(url string) bool { return slices.Contains(m.GetPeerURLs(), url) }):
			return nil, fmt.Errorf("cannot replace %x: %w: member %x has it", id, rpctypes.ErrPeerURLExist, m.GetID())
		}
	}
	if old == nil {
		return nil, fmt.Errorf("cannot replace %x: %w", id, rpctypes.ErrMemberNotFound)
	}
	return old, nil
}

// answers says whether a member does.
func (r *request) answers(ctx context.Context, m *pb.Member) bool {
	if len(m.GetClientURLs()) == 0 {
		return false
	}
	url := m.GetClientURLs()[0]
	client, err := r.only(url)
	if err != nil {
		return true // nobody knows better
	}
	defer func() { _ = client.Close() }()
	ctx, cancel := context.WithTimeout(ctx, r.Duration("dial-timeout"))
	defer cancel()
	_, err = client.Status(ctx, url)
	return err == nil
}

// promoteAndRemove accepts that either has happened already: a request that timed out may have
// taken effect, and kvd promotes learners by itself.
func promoteAndRemove(ctx context.Context, cluster clientv3.Cluster, timeout time.Duration, added, old uint64) (*clientv3.MemberRemoveResponse, error) {
	err := patiently(ctx, timeout, func(ctx context.Context) error {
		_, err := cluster.MemberPromote(ctx, added)
		return err
	})
	if err != nil && !errors.Is(err, rpctypes.ErrMemberNotLearner) {
		return nil, err
	}
	return removeMember(ctx, cluster, timeout, old)
}

func removeMember(ctx context.Context, cluster clientv3.Cluster, timeout time.Duration, id uint64) (removed *clientv3.MemberRemoveResponse, err error) {
	err = patiently(ctx, timeout, func(ctx context.Context) (err error) {
		removed, err = cluster.MemberRemove(ctx, id)
		if !errors.Is(err, rpctypes.ErrMemberNotFound) {
			return err
		}
		list, err := cluster.MemberList(ctx)
		if err == nil {
			removed = &clientv3.MemberRemoveResponse{Header: list.Header, Members: list.Members}
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errRemoval, err)
	}
	return removed, nil
}

// patiently repeats a change of members while a learner has yet to catch up, and through an
// outage of up to maxOutage. Each attempt has a timeout, or it would wait for ever for a lost endpoint.
func patiently(ctx context.Context, timeout time.Duration, change func(context.Context) error) error {
	again := time.NewTicker(time.Second)
	defer again.Stop()
	available := time.Now()
	for {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		err := change(attempt)
		cancel()
		switch {
		case errors.Is(err, rpctypes.ErrMemberLearnerNotReady):
			available = time.Now()
		case !unavailable(err) || time.Since(available) >= maxOutage:
			return err
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return errors.New("interrupted")
		}
	}
}

func unavailable(err error) bool {
	if known, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		return known.Code() == codes.Unavailable || errors.Is(err, rpctypes.ErrMemberNotEnoughStarted)
	}
	return status.Code(err) == codes.Unavailable || errors.Is(err, context.DeadlineExceeded)
}
