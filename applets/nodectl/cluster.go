package nodectl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// clusterVerbs are the commands for joining, trust and membership.
type clusterVerbs struct{ *cli.Call }

func clusterCommands(call *cli.Call) []*ucli.Command {
	c := clusterVerbs{call}
	return slices.Concat(c.contextCommands(), c.joinCommands(), c.nodeCommands(), c.drainCommands(), c.membershipCommands(), c.unlockCommands(), c.trustCommands())
}

// note tells the operator something beside the result.
func (c clusterVerbs) note(format string, args ...any) {
	_, _ = fmt.Fprintf(c.Err, format+"\n", args...) // there is nowhere else to say it
}

// wantOperands checks their number.
func wantOperands(ctx *ucli.Context, least, most int) error {
	if ctx.NArg() < least {
		return cli.Usagef("missing operand: %s %s", ctx.Command.HelpName, ctx.Command.ArgsUsage)
	}
	if ctx.NArg() > most {
		return cli.Usagef("too many operands; see '%s --help'", ctx.Command.HelpName)
	}
	return nil
}

// exclusive refuses options that have no effect together with the option mode.
func exclusive(ctx *ucli.Context, mode string, others ...string) error {
	for _, other := range others {
		if ctx.IsSet(mode) && ctx.IsSet(other) {
			return cli.Usagef("--%s and --%s cannot be combined", mode, other)
		}
	}
	return nil
}

func timeoutFlag(value time.Duration) ucli.Flag {
	return &ucli.DurationFlag{Name: "timeout", Value: value, Usage: "give up after `DURATION`"}
}

func formatFlag() ucli.Flag {
	return &ucli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "text", Usage: "output `FORMAT`: text or json", Action: func(_ *ucli.Context, format string) error {
		if format != "text" && format != "json" {
			return cli.Usagef("unknown output format %q: use text or json", format)
		}
		return nil
	}}
}

// asOperator calls use within --timeout, and explains its failure.
func asOperator(ctx *ucli.Context, use func(context.Context, authority.Authority) error) error {
	return withStore(ctx, func(store *clientv3.Client) error {
		call, cancel := context.WithTimeout(ctx.Context, ctx.Duration("timeout"))
		defer cancel()
		return explainStore(ctx, use(call, authority.New(store)))
	})
}

// explainStore turns the store's errors into advice.
func explainStore(ctx *ucli.Context, err error) error {
	var failure interface{ GRPCStatus() *grpcstatus.Status }
	switch {
	case errors.As(err, &failure) && failure.GRPCStatus().Code() == codes.PermissionDenied:
		if reason := failure.GRPCStatus().Message(); strings.Contains(reason, "revoked") {
			return errors.New(reason)
		}
		return errors.New("permission denied: this needs the role operator; use sudo on a node with a replica, or --credentials")
	case !local.NoQuorum(err):
		return err
	case ctx.String("credentials") != "":
		access, err := findAccess(ctx)
		if err != nil {
			return err
		}
		return access.Diagnose(ctx.Context)
	}
	report := local.FindRoot().Report()
	if report.Phase != local.Connected {
		return fmt.Errorf("this node is %s: %s", report.Phase, report.Reason)
	}
	if report.Via.IsValid() {
		return fmt.Errorf("%s; run the command again with sudo to use that replica too", report.Reason)
	}
	return errors.New("the store has no quorum, or did not respond in time; start the voters that are down or, if they are gone for good, see 'nodectl recover --help' on a surviving replica")
}

// printRows prints value as JSON, or else rows as a table.
func printRows[T any](out io.Writer, ctx *ucli.Context, value T, rows [][]string) error {
	if ctx.String("output") == "json" {
		return json.NewEncoder(out).Encode(value)
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			row[i] = oneLine(cell)
			if cell == "" {
				row[i] = "-"
			}
		}
		_, _ = fmt.Fprintln(table, strings.Join(row, "\t")) // Flush reports the error
	}
	return table.Flush()
}

// oneLine keeps what a node reports from steering the terminal.
func oneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}
