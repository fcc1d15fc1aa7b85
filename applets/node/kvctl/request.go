package kvctl

import (
	"context"
	"iter"
	"os"
	"os/signal"
	"syscall"
	"time"

	ucli "github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/node/kvctl/internal/printer"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
	"github.com/corebox-os/corebox/pkg/kv/remote"
	"github.com/corebox-os/corebox/pkg/kv/scan"
)

type tool struct {
	*cli.Call
	program []string // what stands behind "--"; nil when there is none

	relayed *contexts.Connection // see useContext
}

// A request is one use of a verb that talks to the store.
type request struct {
	*ucli.Context
	tool  *tool
	args  []string
	store *clientv3.Client
	out   *printer.Printer

	dialOptions remote.Options // from which store was made; Dial changes them, so further clients take a copy
}

type action func(context.Context, *request) error

// operands says how many a verb takes, and what to say when there are more or fewer.
type operands struct {
	min, max int // max -1: any number
	wrong    string
}

func noOperands() operands { return operands{0, 0, "this command takes no arguments"} }

func (o operands) check(args []string) error {
	if len(args) < o.min || o.max >= 0 && len(args) > o.max {
		return exitcode.Errorf(exitcode.BadArgs, "%s", o.wrong)
	}
	return nil
}

// atMost refuses further operands, which etcdctl drops. Under that name, scripts may rely on it.
func (t *tool) atMost(most int, do ucli.ActionFunc) ucli.ActionFunc {
	return func(flags *ucli.Context) error {
		if t.Name == "kvctl" && flags.NArg() > most {
			return exitcode.Errorf(exitcode.BadArgs, "too many arguments: %s takes at most %d; quote one that has spaces", flags.Command.Name, most)
		}
		return do(flags)
	}
}

// short runs an action that ends by itself, within --command-timeout.
func (t *tool) short(want operands, do action) ucli.ActionFunc {
	return t.connected(want, func(ctx context.Context, r *request) error {
		ctx, cancel := r.within(ctx)
		defer cancel()
		return do(ctx, r)
	})
}

// confirm takes the result of a change. People get a line of text instead of the response.
func (r *request) confirm(response changed, err error, text string) error {
	if err != nil {
		return err
	}
	return r.out.Say(response, "%s\n", text)
}

// within gives one request the time that it may take.
func (r *request) within(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, r.Duration("command-timeout"))
}

// whole asks a member for something that takes longer the more there is in the store. It has
// to answer at all within --command-timeout, and to be done by then only if somebody gave that.
func (r *request) whole(ctx context.Context, client *clientv3.Client, endpoint string, do func(context.Context) error) error {
	limited, cancel := r.within(ctx)
	defer cancel()
	if _, err := client.Status(limited, endpoint); err != nil {
		return err
	}
	if r.IsSet("command-timeout") {
		ctx = limited
	}
	return do(ctx)
}

// scan reads a range of any length. Only the wait for each part is limited.
func (r *request) scan(ctx context.Context, key string, options ...clientv3.OpOption) iter.Seq2[*pb.RangeResponse, error] {
	return func(yield func(*pb.RangeResponse, error) bool) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		wait := r.Duration("command-timeout")
		late := time.AfterFunc(wait, func() { cancel(context.DeadlineExceeded) })
		defer late.Stop()
		for part, err := range scan.Range(ctx, r.store, key, options...) {
			late.Stop()
			if err != nil && ctx.Err() != nil {
				err = context.Cause(ctx)
			}
			if !yield(part, err) {
				return
			}
			late.Reset(wait)
		}
	}
}

// long runs an action that lasts until it has reached its end, or a signal comes.
func (t *tool) long(want operands, do action) ucli.ActionFunc {
	return t.connected(want, func(ctx context.Context, r *request) error {
		ctx, cancel := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer cancel()
		return do(ctx, r)
	})
}

func (t *tool) connected(want operands, do action) ucli.ActionFunc {
	return func(flags *ucli.Context) error {
		r := &request{Context: flags, tool: t, args: flags.Args().Slice()}
		err := want.check(r.args)
		if err == nil {
			r.out, err = printer.New(t.Out, flags.String("write-out"), flags.Bool("hex"))
		}
		if err != nil {
			return err
		}
		options, err := connection(t, flags)
		if err != nil {
			return err
		}
		r.dialOptions = *options
		if r.store, err = options.Dial(); err != nil {
			return exitcode.With(exitcode.Failure, err)
		}
		defer r.store.Close()
		return exitcode.With(exitcode.Failure, t.untilRevoked(flags.Context, r, do))
	}
}
