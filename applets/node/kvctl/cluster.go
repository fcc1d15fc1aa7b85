package kvctl

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	ucli "github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

// cluster are the verbs about the members and their disks.
func (t *tool) cluster() []*ucli.Command {
	return []*ucli.Command{t.endpoint(), t.member(), t.alarm(), t.defrag(), t.moveLeader(), t.downgrade()}
}

func (t *tool) alarm() *ucli.Command {
	name := t.Name + " alarm "
	return &ucli.Command{
		Name: "alarm", Usage: "Manage alarms, which block writes", Description: name + "list\n" + name + "disarm",
		Subcommands: []*ucli.Command{
			{
				Name: "list", Usage: "List the alarms", Description: name + "list",
				Action: t.short(operands{0, 0, "alarm list command accepts no arguments"}, func(ctx context.Context, r *request) error {
					return r.alarms(r.store.AlarmList(ctx))
				}),
			}, {
				Name: "disarm", Usage: "Disarm all alarms", Description: name + "disarm",
				Action: t.short(operands{0, 0, "alarm disarm command accepts no arguments"}, func(ctx context.Context, r *request) error {
					return r.alarms(r.store.AlarmDisarm(ctx, &clientv3.AlarmMember{}))
				}),
			},
		},
	}
}

func (r *request) alarms(alarms *clientv3.AlarmResponse, err error) error {
	if err != nil {
		return err
	}
	text := ""
	for _, alarm := range alarms.Alarms {
		text += fmt.Sprintf("memberID:%d alarm:%s\n", alarm.GetMemberID(), alarm.GetAlarm())
	}
	return r.out.Say((*pb.AlarmResponse)(alarms), "%s", text)
}

func (t *tool) defrag() *ucli.Command {
	return &ucli.Command{
		Name: "defrag", Usage: "Defragment the database to free disk space", Description: t.Name + " defrag --cluster",
		Flags: []ucli.Flag{clusterFlag()},
		Action: t.connected(noOperands(), func(ctx context.Context, r *request) error {
			endpoints, err := r.endpoints(ctx)
			if err != nil {
				return err
			}
			for _, endpoint := range endpoints {
				start := time.Now()
				if defragErr := r.defragment(ctx, endpoint); defragErr != nil {
					fmt.Fprintf(t.Err, "Failed to defragment etcd member[%s]. took %s. (%v)\n", endpoint, time.Since(start), defragErr)
					err = exitcode.Silent
					continue
				}
				fmt.Fprintf(t.Out, "Finished defragmenting etcd member[%s]. took %s\n", endpoint, time.Since(start))
			}
			return err
		}),
	}
}

func (r *request) defragment(ctx context.Context, endpoint string) error {
	client, err := r.only(endpoint)
	if err != nil {
		return err
	}
	defer client.Close()
	return r.whole(ctx, client, endpoint, func(ctx context.Context) error {
		_, err := client.Defragment(ctx, endpoint)
		return err
	})
}

func (t *tool) moveLeader() *ucli.Command {
	return &ucli.Command{
		Name: "move-leader", ArgsUsage: "MEMBER-ID", Usage: "Transfer leadership to another member", Description: t.Name + " move-leader 8e9e05c52164694d",
		Action: t.short(operands{1, 1, "move-leader command needs 1 argument"}, func(ctx context.Context, r *request) error {
			target, err := strconv.ParseUint(r.args[0], 16, 64)
			if err != nil {
				return exitcode.With(exitcode.BadArgs, err)
			}
			leader, id, err := r.leader(ctx)
			if err != nil {
				return err
			}
			defer leader.Close()
			response, err := leader.MoveLeader(ctx, target)
			return r.confirm((*pb.MoveLeaderResponse)(response), err, fmt.Sprintf("Leadership transferred from %x to %x", id, target))
		}),
	}
}

// leader connects to the endpoint whose member leads: no other can hand that over.
func (r *request) leader(ctx context.Context) (client *clientv3.Client, id uint64, err error) {
	for _, endpoint := range r.store.Endpoints() {
		client, err := r.only(endpoint)
		if err != nil {
			return nil, 0, err
		}
		status, err := client.Status(ctx, endpoint)
		if err == nil && status.Header.GetMemberId() == status.Leader {
			return client, status.Leader, nil
		}
		client.Close()
		if err != nil {
			return nil, 0, err
		}
	}
	return nil, 0, exitcode.Errorf(exitcode.BadArgs, "no leader endpoint given at %v", r.store.Endpoints())
}

func (t *tool) downgrade() *ucli.Command {
	name := t.Name + " downgrade "
	verb := func(word, usage string, action clientv3.DowngradeAction, want operands) *ucli.Command {
		command := &ucli.Command{Name: word, Usage: usage, Description: name + word}
		if want.min > 0 {
			command.ArgsUsage, command.Description = "VERSION", name+word+" 3.6"
		}
		command.Action = t.short(want, func(ctx context.Context, r *request) error {
			version := r.Args().First()
			if want.min > 0 && version == "" {
				return exitcode.With(exitcode.BadArgs, errors.New("target version not provided"))
			}
			response, err := r.store.Downgrade(ctx, action, version)
			if err != nil {
				return err
			}
			return r.out.Say((*pb.DowngradeResponse)(response), "Downgrade %s success, cluster version %s\n", word, response.Version)
		})
		return command
	}
	one := operands{1, 1, "TARGET_VERSION not provided"}
	return &ucli.Command{
		Name: "downgrade", Usage: "Manage a cluster downgrade", Description: name + "validate 3.6",
		Subcommands: []*ucli.Command{
			verb("validate", "Check whether the cluster can be downgraded", clientv3.DowngradeValidate, one),
			verb("enable", "Start the downgrade", clientv3.DowngradeEnable, one),
			verb("cancel", "Cancel the downgrade", clientv3.DowngradeCancel, noOperands()),
		},
	}
}
