package agent

import (
	"context"
	"time"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

const soakInterval = 2 * time.Second

// soaks reports what crashes while the node is a canary. That is a problem of the node, so the rollout halts.
type soaks struct {
	env   *Env
	node  workload.Node
	tried chan provision.Trial // in which the node has been healthy
}

func newSoaks(env *Env) soaks {
	return soaks{env: env, node: workload.Node{Root: env.Root}, tried: make(chan provision.Trial, 16)}
}

// around passes each trial that has succeeded to run.
func (s soaks) around(machine follower.Machine) follower.Machine {
	return func(ctx context.Context, request follower.Request) (follower.Reply, error) {
		reply, err := machine(ctx, request)
		if request.Verb == follower.Try && err == nil && reply.Failure == "" {
			select {
			case s.tried <- request.Trial:
			case <-ctx.Done():
			}
		}
		return reply, err
	}
}

// run does nothing unless a turn has just ended, or the node is a canary.
func (s soaks) run(ctx context.Context) {
	publish := s.env.reporter()
	defer publish()
	for {
		var crashes []finding.Finding
		var next <-chan time.Time
		for _, soak := range s.node.Soaks() {
			found, err := s.watch(ctx, soak)
			if err != nil && ctx.Err() == nil {
				s.env.Log.WithError(err).WithField("group", soak.Group).Warn("cannot look for crashes")
			}
			crashes = append(crashes, found...)
			next = time.After(soakInterval)
		}
		publish(crashes...)
		select {
		case <-ctx.Done():
			return
		case <-next:
		case trial := <-s.tried:
			s.begin(ctx, trial)
		}
	}
}

func (s soaks) begin(ctx context.Context, trial provision.Trial) {
	began := time.Now()
	for _, d := range trial.Documents {
		if s.isOver(ctx, d.Group, d.Digest) {
			continue
		}
		if err := s.node.BeginSoak(trial.ID, d.Group, d.Digest, began); err != nil {
			s.env.Log.WithError(err).WithField("group", d.Group).Warn("cannot look for crashes")
		}
		s.env.announceSoak()
	}
}

// announceSoak says that the node has passed a trial, and may be a canary now.
func (env *Env) announceSoak() {
	tasks.Wake(env.soakStarts)
}

// watch goes on while the store is unreachable.
func (s soaks) watch(ctx context.Context, soak workload.Soak) ([]finding.Finding, error) {
	if s.isOver(ctx, soak.Group, soak.Digest) {
		return nil, s.node.EndSoak(soak.Group)
	}
	ctx, cancel := context.WithTimeout(ctx, workloadInterval)
	defer cancel()
	return s.node.Crashes(ctx, soak)
}

// isOver reports whether the node is known to be no canary for what it has of a group.
func (s soaks) isOver(ctx context.Context, group, digest string) bool {
	ctx, cancel := context.WithTimeout(ctx, soakInterval)
	defer cancel()
	r, err := keys.Rollouts.At(group).Get(ctx, s.env.Store)
	return err == nil && !r.HasCanary(s.env.Name, project.ParseAssignmentRef(digest))
}
