package kvctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

// locks are the verbs by which programs on several machines agree.
func (t *tool) locks() []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "lock", ArgsUsage: "NAME [PROGRAM [ARGUMENT...]]", Usage: "Hold a lock until interrupted or until PROGRAM exits",
			Description: t.Name + " lock backup\n" + t.Name + " lock backup -- tar -cf /backup/etc.tar /etc",
			Flags: []ucli.Flag{
				&ucli.IntFlag{Name: "ttl", Value: 10, Usage: "session TTL in `SECONDS`: the lock is released this long after its holder dies"},
				&ucli.BoolFlag{Name: "stop-on-loss", Usage: "end PROGRAM before the lock can pass on: SIGTERM after two thirds of the TTL without a renewal, then SIGKILL"},
			},
			Action: t.long(operands{1, -1, "lock takes a lock name argument and an optional command to execute"}, lock),
		}, {
			Name: "elect", ArgsUsage: "NAME [PROPOSAL]", Usage: "Campaign in a leader election, or observe one",
			Description: t.Name + " elect scheduler $(hostname)\n" + t.Name + " elect --listen scheduler",
			Flags:       []ucli.Flag{&ucli.BoolFlag{Name: "listen", Aliases: []string{"l"}, Usage: "print the current leader and every change"}},
			Action:      t.long(operands{1, 2, "elect takes one election name argument and an optional proposal argument"}, elect),
		},
	}
}

func lock(ctx context.Context, r *request) (err error) {
	stopOnLoss := r.Bool("stop-on-loss")
	if stopOnLoss && len(r.args) == 1 {
		return exitcode.Errorf(exitcode.BadArgs, "--stop-on-loss needs a PROGRAM")
	}
	if stopOnLoss && r.Int("ttl") < 3 {
		return exitcode.Errorf(exitcode.BadArgs, "--stop-on-loss needs a --ttl of at least 3")
	}
	session, err := concurrency.NewSession(r.store, concurrency.WithTTL(r.Int("ttl")))
	if err != nil {
		return err
	}
	mutex := concurrency.NewMutex(session, r.args[0])
	if err := mutex.Lock(ctx); err != nil {
		return err
	}
	if stopOnLoss {
		return r.runFenced(ctx, session, mutex)
	}
	defer func() {
		// The signal that ended the wait has ended ctx too.
		if unlockErr := mutex.Unlock(context.WithoutCancel(ctx)); err == nil {
			err = unlockErr
		}
	}()
	if len(r.args) > 1 {
		return exitStatus(lockedCommand(mutex, r.args[1:]).Run())
	}
	key, err := r.store.Get(ctx, mutex.Key())
	if err != nil {
		return err
	}
	if len(key.Kvs) == 0 {
		return errors.New("lock lost on init")
	}
	return r.hold(ctx, session, key, "session expired")
}

// hold prints the key that stands for what was won, and waits for a signal.
func (r *request) hold(ctx context.Context, session *concurrency.Session, key *clientv3.GetResponse, lost string) error {
	if err := r.out.Get(key); err != nil {
		return err
	}
	r.tool.Out.Flush()
	select {
	case <-ctx.Done():
		return nil
	case <-session.Done():
		return errors.New(lost)
	}
}

// lockedCommand returns a program that knows which lock it has.
func lockedCommand(mutex *concurrency.Mutex, program []string) *exec.Cmd {
	cmd := exec.Command(program[0], program[1:]...)
	cmd.Env = append(os.Environ(), "ETCD_LOCK_KEY="+mutex.Key(), fmt.Sprintf("ETCD_LOCK_REV=%d", mutex.Header().Revision))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	return cmd
}

// exitStatus makes a program's exit code ours.
func exitStatus(err error) error {
	if ended, ok := errors.AsType[*exec.ExitError](err); ok {
		return &exitcode.Error{Code: cli.ExitCode(ended.ProcessState), Err: err}
	}
	return err
}

func elect(ctx context.Context, r *request) error {
	listen := r.Bool("listen")
	switch {
	case len(r.args) == 1 && !listen:
		return exitcode.Errorf(exitcode.BadArgs, "no proposal argument but -l not set")
	case len(r.args) == 2 && listen:
		return exitcode.Errorf(exitcode.BadArgs, "proposal given but -l is set")
	}
	session, err := concurrency.NewSession(r.store)
	if err != nil {
		return err
	}
	defer session.Close()
	election := concurrency.NewElection(session, r.args[0])
	if listen {
		return observe(ctx, r, election)
	}
	if err := election.Campaign(ctx, r.args[1]); err != nil {
		return err
	}
	key, err := r.store.Get(ctx, election.Key())
	if err != nil {
		return err
	}
	return errors.Join(
		r.hold(ctx, session, key, "elect: session expired"),
		election.Resign(context.WithoutCancel(ctx)))
}

func observe(ctx context.Context, r *request, election *concurrency.Election) error {
	for leader := range election.Observe(ctx) {
		if err := r.out.Get(leader); err != nil {
			return err
		}
		r.tool.Out.Flush()
	}
	if ctx.Err() == nil {
		return errors.New("elect: observer lost")
	}
	return nil
}
