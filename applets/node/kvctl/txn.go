package kvctl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/node/kvctl/internal/line"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

func (t *tool) txn() *ucli.Command {
	return &ucli.Command{
		Name: "txn", Usage: "Run a transaction: compares, then success or failure requests",
		Description: t.Name + ` txn <<.
mod("greeting") = "0"

put greeting hello

get greeting

.`,
		Flags:  []ucli.Flag{&ucli.BoolFlag{Name: "interactive", Aliases: []string{"i"}, Usage: "prompt for each part of the transaction"}},
		Action: t.connected(operands{0, 0, "txn command does not accept argument"}, txn),
	}
}

func txn(ctx context.Context, r *request) error {
	in := bufio.NewReader(r.tool.In)
	ask := func(what string) {
		if r.Bool("interactive") {
			fmt.Fprintln(r.tool.Out, what)
			r.tool.Out.Flush()
		}
	}
	ask("compares:")
	conditions, err := paragraph(in, line.Compare)
	if err != nil {
		return err
	}
	ask("success requests (get, put, del):")
	success, err := paragraph(in, r.tool.parseOp)
	if err != nil {
		return err
	}
	ask("failure requests (get, put, del):")
	failure, err := paragraph(in, r.tool.parseOp)
	if err != nil {
		return err
	}
	if err := r.guardDeletions(ctx, slices.Concat(success, failure)...); err != nil {
		return err
	}
	ctx, cancel := r.within(ctx)
	defer cancel()
	response, err := r.store.Txn(ctx).If(conditions...).Then(success...).Else(failure...).Commit()
	if err != nil {
		return err
	}
	return r.out.Txn(response)
}

// paragraph parses lines up to an empty one.
func paragraph[T any](in *bufio.Reader, parse func(string) (T, error)) (all []T, err error) {
	for {
		text, err := in.ReadString('\n')
		if err != nil {
			return nil, exitcode.With(exitcode.InvalidInput, err)
		}
		if text = strings.TrimSpace(text); text == "" {
			return all, nil
		}
		one, err := parse(text)
		if err != nil {
			return nil, exitcode.With(exitcode.InvalidInput, err)
		}
		all = append(all, one)
	}
}

// parseOp reads a get, put or del with the options that these verbs have.
func (t *tool) parseOp(text string) (op clientv3.Op, err error) {
	words, err := line.Words(text)
	if err != nil {
		return op, err
	}
	if len(words) < 2 {
		return op, fmt.Errorf("invalid txn compare request: %s", text)
	}
	take := func(parse func(*ucli.Context) (clientv3.Op, error)) ucli.ActionFunc {
		return t.atMost(2, func(flags *ucli.Context) (err error) {
			op, err = parse(flags)
			return err
		})
	}
	err = parseTyped(words,
		&ucli.Command{Name: "get", Flags: getFlags(), Action: take(func(flags *ucli.Context) (clientv3.Op, error) {
			key, options, err := getOptions(flags, flags.Args().Slice())
			return clientv3.OpGet(key, options...), err
		})},
		&ucli.Command{Name: "put", Flags: putFlags(), Action: take(func(flags *ucli.Context) (clientv3.Op, error) {
			return putOp(flags, flags.Args().Slice(), strings.NewReader(""))
		})},
		&ucli.Command{Name: "del", Flags: delFlags(), Action: take(func(flags *ucli.Context) (clientv3.Op, error) {
			return delOp(flags, flags.Args().Slice())
		})})
	if _, ok := errors.AsType[*exitcode.Error](err); ok {
		return op, err
	}
	if err != nil || !op.IsGet() && !op.IsPut() && !op.IsDelete() {
		return op, fmt.Errorf("invalid txn request: %s", text)
	}
	return op, nil
}

// parseTyped runs the verb that words begin with, for a line that was typed into one of
// ours.
func parseTyped(words []string, verbs ...*ucli.Command) error {
	app := &ucli.App{Commands: verbs}
	return verb.Run(&cli.Call{Args: verb.Cobra(app, words), Out: bufio.NewWriter(io.Discard), Err: io.Discard}, app)
}
