package kvctl

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	ucli "github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/node/kvctl/internal/vitals"
	"github.com/corebox-os/corebox/pkg/tools/screen"
)

func (t *tool) top() *ucli.Command {
	return &ucli.Command{
		Name: "top", Usage: "Monitor the members: role, latency, lag and write rate", Description: t.Name + " top",
		Flags: []ucli.Flag{
			&ucli.DurationFlag{Name: "interval", Value: time.Second, Usage: "refresh interval (`DURATION`)"},
			&ucli.BoolFlag{Name: "once", Usage: "print once, after one interval"},
		},
		Action: t.connected(operands{0, 0, "top takes no arguments"}, top),
	}
}

func top(ctx context.Context, r *request) error {
	members, err := r.members(ctx)
	if err != nil {
		return err
	}
	defer func() {
		for _, m := range members {
			m.client.Close()
		}
	}()
	before := r.look(ctx, members)
	interval := max(r.Duration("interval"), 100*time.Millisecond)
	if r.Bool("once") {
		time.Sleep(interval)
		fmt.Fprint(r.tool.Out, vitals.Text(before, r.look(ctx, members)))
		return nil
	}
	session, err := screen.Begin(os.Stdin, os.Stdout)
	if err != nil {
		return fmt.Errorf("standard output is not a terminal; use --once")
	}
	defer session.End()
	text := vitals.Text(vitals.Moment{}, before)
	for {
		if err := session.Draw(text); err != nil {
			return err
		}
		if key, err := session.Key(interval); err != nil || key == 'q' || key == screen.Interrupt {
			return err
		}
		now := r.look(ctx, members)
		text, before = vitals.Text(before, now), now
	}
}

// A watched member has a connection of its own.
type watched struct {
	name, endpoint string
	client         *clientv3.Client
}

func (r *request) members(ctx context.Context) ([]watched, error) {
	ctx, cancel := r.within(ctx)
	defer cancel()
	list, err := r.store.MemberList(ctx)
	if err != nil {
		return nil, err
	}
	var all []watched
	for _, m := range list.Members {
		endpoint := r.store.Endpoints()[0] // of the only member, by the address that works
		if len(list.Members) > 1 {
			if len(m.GetClientURLs()) == 0 {
				continue // it has not started yet
			}
			endpoint = m.ClientURLs[0]
		}
		client, err := r.only(endpoint)
		if err != nil {
			return nil, err
		}
		all = append(all, watched{m.GetName(), endpoint, client})
	}
	return all, nil
}

// look asks all members at once.
func (r *request) look(ctx context.Context, members []watched) vitals.Moment {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	now := vitals.Moment{At: time.Now(), Members: make([]vitals.Member, len(members))}
	var group sync.WaitGroup
	for i, m := range members {
		group.Go(func() { now.Members[i] = m.look(ctx) })
	}
	group.Wait()
	return now
}

func (m watched) look(ctx context.Context) vitals.Member {
	v := vitals.Member{Name: m.name, Endpoint: m.endpoint}
	status, err := m.client.Status(ctx, m.endpoint)
	if err != nil {
		v.Problem = err.Error()
		return v
	}
	s := (*pb.StatusResponse)(status)
	v.ID, v.Leader, v.Learner, v.Revision = s.Header.GetMemberId(), s.Leader, s.IsLearner, s.Header.GetRevision()
	v.Log, v.Applied, v.Size, v.Used, v.Problem = s.RaftIndex, s.RaftAppliedIndex, s.DbSize, s.DbSizeInUse, strings.Join(s.Errors, ", ")
	start := time.Now()
	if _, err := m.client.Get(ctx, "health"); err == nil {
		v.Latency = time.Since(start)
	}
	return v
}
