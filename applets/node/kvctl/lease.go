package kvctl

import (
	"context"
	"fmt"
	"strconv"
	"time"

	ucli "github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

func (t *tool) lease() *ucli.Command {
	name := t.Name + " lease "
	return &ucli.Command{
		Name: "lease", Usage: "Manage leases, which expire keys after a TTL", Description: name + "grant 60\n" + name + "list",
		Subcommands: []*ucli.Command{
			{
				Name: "grant", ArgsUsage: "SECONDS|DURATION", Usage: "Create a lease", Description: name + "grant 60\n" + name + "grant 7d",
				Action: t.short(operands{1, 1, "lease grant command needs TTL argument"}, leaseGrant),
			}, {
				Name: "revoke", ArgsUsage: "ID", Usage: "Revoke a lease and delete its keys", Description: name + "revoke 694d5765fc71500b",
				Action: t.short(operands{1, 1, "lease revoke command needs 1 argument"}, leaseRevoke),
			}, {
				Name: "timetolive", ArgsUsage: "ID", Usage: "Print the remaining TTL of a lease", Description: name + "timetolive --keys 694d5765fc71500b",
				Flags:  []ucli.Flag{&ucli.BoolFlag{Name: "keys", Usage: "also list the attached keys"}},
				Action: t.short(operands{1, 1, "lease timetolive command needs lease ID as argument"}, leaseTimeToLive),
			}, {
				Name: "list", Usage: "List the leases", Description: name + "list",
				Action: t.short(noOperands(), leaseList),
			}, {
				Name: "keep-alive", ArgsUsage: "ID", Usage: "Keep a lease alive until interrupted", Description: name + "keep-alive 694d5765fc71500b",
				Flags:  []ucli.Flag{&ucli.BoolFlag{Name: "once", Usage: "renew the lease once and exit"}},
				Action: t.connected(operands{1, 1, "lease keep-alive command needs lease ID as argument"}, leaseKeepAlive),
			},
		},
	}
}

func leaseID(text string) (clientv3.LeaseID, error) {
	id, err := strconv.ParseInt(text, 16, 64)
	if err != nil {
		return 0, exitcode.Errorf(exitcode.BadArgs, "bad lease ID arg (%w), expecting ID in Hex", err)
	}
	return clientv3.LeaseID(id), nil
}

// leaseSeconds reads a number, or a duration of whole seconds. Its error is etcdctl's.
func leaseSeconds(text string) (int64, error) {
	d, err := span.WithDays(text)
	if err == nil && d > 0 && d%time.Second == 0 {
		return int64(d / time.Second), nil
	}
	return strconv.ParseInt(text, 10, 64)
}

func leaseGrant(ctx context.Context, r *request) error {
	ttl, err := leaseSeconds(r.args[0])
	if err != nil {
		return exitcode.Errorf(exitcode.BadArgs, "bad TTL (%w)", err)
	}
	lease, err := r.store.Grant(ctx, ttl)
	if err != nil {
		return fmt.Errorf("failed to grant lease (%w)", err)
	}
	return r.out.Say(lease, "lease %016x granted with TTL(%ds)\n", lease.ID, lease.TTL)
}

func leaseRevoke(ctx context.Context, r *request) error {
	id, err := leaseID(r.args[0])
	if err != nil {
		return err
	}
	response, err := r.store.Revoke(ctx, id)
	if err != nil {
		return fmt.Errorf("failed to revoke lease (%w)", err)
	}
	return r.out.Say((*pb.LeaseRevokeResponse)(response), "lease %016x revoked\n", id)
}

func leaseTimeToLive(ctx context.Context, r *request) error {
	id, err := leaseID(r.args[0])
	if err != nil {
		return err
	}
	var options []clientv3.LeaseOption
	if r.Bool("keys") {
		options = append(options, clientv3.WithAttachedKeys())
	}
	lease, err := r.store.TimeToLive(ctx, id, options...)
	if err != nil {
		return exitcode.With(exitcode.BadConnection, err)
	}
	if lease.GrantedTTL == 0 && lease.TTL == -1 {
		return r.out.Say(lease, "lease %016x already expired\n", lease.ID)
	}
	keys := ""
	if r.Bool("keys") {
		keys = fmt.Sprintf(", attached keys(%s)", lease.Keys)
	}
	return r.out.Say(lease, "lease %016x granted with TTL(%ds), remaining(%ds)%s\n", lease.ID, lease.GrantedTTL, lease.TTL, keys)
}

func leaseList(ctx context.Context, r *request) error {
	leases, err := r.store.Leases(ctx)
	if err != nil {
		return exitcode.With(exitcode.BadConnection, err)
	}
	text := fmt.Sprintf("found %d leases\n", len(leases.Leases))
	for _, lease := range leases.Leases {
		text += fmt.Sprintf("%016x\n", lease.ID)
	}
	return r.out.Say(leases, "%s", text)
}

func leaseKeepAlive(ctx context.Context, r *request) error {
	id, err := leaseID(r.args[0])
	if err != nil {
		return err
	}
	renewed := func(lease *clientv3.LeaseKeepAliveResponse) error {
		return r.out.Say(lease, "lease %016x keepalived with TTL(%d)\n", lease.ID, lease.TTL)
	}
	if r.Bool("once") {
		lease, err := r.store.KeepAliveOnce(ctx, id)
		if err != nil {
			return exitcode.With(exitcode.BadConnection, err)
		}
		return renewed(lease)
	}
	leases, err := r.store.KeepAlive(ctx, id)
	if err != nil {
		return exitcode.With(exitcode.BadConnection, err)
	}
	for lease := range leases {
		if err := renewed(lease); err != nil {
			return err
		}
		r.tool.Out.Flush()
	}
	if r.out.Simple() {
		fmt.Fprintf(r.tool.Out, "lease %016x expired or revoked.\n", id)
	}
	return nil
}
