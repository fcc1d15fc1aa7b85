package kvctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	ucli "github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/node/kvctl/internal/printer"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

func clusterFlag() ucli.Flag {
	return &ucli.BoolFlag{Name: "cluster", Usage: "use all endpoints from the cluster's member list"}
}

func (t *tool) endpoint() *ucli.Command {
	name := t.Name + " endpoint "
	return &ucli.Command{
		Name: "endpoint", Usage: "Inspect individual endpoints", Description: name + "status --cluster -w table",
		Flags: []ucli.Flag{clusterFlag()},
		Subcommands: []*ucli.Command{
			{
				Name: "health", Usage: "Check endpoint health; fails if any is unhealthy", Description: name + "health --cluster",
				Action: t.connected(noOperands(), health),
			}, {
				Name: "status", Usage: "Print version, database size, leader and Raft status", Description: name + "status --cluster -w table",
				Action: t.connected(noOperands(), func(ctx context.Context, r *request) error {
					var all []printer.Status
					asked := false
					err := r.eachEndpoint(ctx, "status", func(ctx context.Context, c *clientv3.Client, endpoint string) error {
						asked = true
						status, err := c.Status(ctx, endpoint)
						if err == nil {
							all = append(all, printer.Status{Endpoint: endpoint, Status: status})
						}
						return err
					})
					if err != nil && asked {
						err = exitcode.Silent
					}
					return errors.Join(r.out.Status(all), err)
				}),
			}, {
				Name: "hashkv", Usage: "Print the hash of the key-value history, for comparing members", Description: name + "hashkv --cluster --rev 1000",
				Flags: []ucli.Flag{&ucli.Int64Flag{Name: "rev", Usage: "hash up to `REVISION` (default: latest)"}},
				Action: t.connected(noOperands(), func(ctx context.Context, r *request) error {
					var all []printer.Hash
					err := r.eachEndpoint(ctx, "hash", func(ctx context.Context, c *clientv3.Client, endpoint string) error {
						hash, err := c.HashKV(ctx, endpoint, r.Int64("rev"))
						if err == nil {
							all = append(all, printer.Hash{Endpoint: endpoint, HashKV: hash})
						}
						return err
					})
					return errors.Join(r.out.Hashes(all), err)
				}),
			},
		},
	}
}

// endpoints returns those the request is about.
func (r *request) endpoints(ctx context.Context) ([]string, error) {
	if !r.Bool("cluster") {
		return r.store.Endpoints(), nil
	}
	list := func(options ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
		ctx, cancel := r.within(ctx)
		defer cancel()
		return r.store.MemberList(ctx, options...)
	}
	members, err := list()
	if err != nil { // without a quorum, the member's own list has to do
		members, err = list(clientv3.WithSerializable())
	}
	if err != nil {
		return nil, fmt.Errorf("failed to fetch endpoints from etcd cluster member list: %w", err)
	}
	return lists.FlatMap(members.Members, (*pb.Member).GetClientURLs), nil
}

// only connects to one endpoint and to no other.
func (r *request) only(endpoint string) (*clientv3.Client, error) {
	options := r.dialOptions
	options.Endpoints, options.Discovery.Domain = []string{endpoint}, ""
	return options.Dial()
}

// eachEndpoint asks one endpoint after another. Those that fail are named on standard
// error; the last failure is returned when all have been asked.
func (r *request) eachEndpoint(ctx context.Context, what string, ask func(context.Context, *clientv3.Client, string) error) error {
	endpoints, err := r.endpoints(ctx)
	if err != nil {
		return err
	}
	for _, endpoint := range endpoints {
		client, askErr := r.only(endpoint)
		if askErr == nil {
			ctx, cancel := r.within(ctx)
			askErr = ask(ctx, client, endpoint)
			cancel()
			client.Close()
		}
		if askErr != nil {
			fmt.Fprintf(r.tool.Err, "Failed to get the %s of endpoint %s (%v)\n", what, endpoint, askErr)
			err = askErr
		}
	}
	return err
}

func health(ctx context.Context, r *request) error {
	endpoints, err := r.endpoints(ctx)
	if err != nil {
		return err
	}
	all := make([]printer.Health, len(endpoints))
	var group sync.WaitGroup
	for i, endpoint := range endpoints {
		group.Go(func() { all[i] = r.healthOf(ctx, endpoint) })
	}
	group.Wait()
	if err := r.out.Health(all, r.tool.Err); err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(h printer.Health) bool { return h.Error != "" }) {
		return errors.New("unhealthy cluster")
	}
	return nil
}

// healthOf reads a key, which needs most of the members, and the alarms.
func (r *request) healthOf(ctx context.Context, endpoint string) printer.Health {
	h := printer.Health{Endpoint: endpoint}
	client, err := r.only(endpoint)
	if err != nil {
		h.Error = err.Error()
		return h
	}
	defer client.Close()
	ctx, cancel := r.within(ctx)
	defer cancel()
	start := time.Now()
	_, err = client.Get(ctx, "health")
	h.Took = time.Since(start).String()
	if err != nil && !errors.Is(err, rpctypes.ErrPermissionDenied) { // who may not read has been answered all the same
		h.Error = err.Error()
		return h
	}
	alarms, err := client.AlarmList(ctx)
	switch {
	case err != nil:
		h.Error = "Unable to fetch the alarm list"
	case len(alarms.Alarms) > 0:
		h.Error = "Active Alarm(s): "
		for _, alarm := range alarms.Alarms {
			h.Error += alarm.GetAlarm().String() + " "
		}
	default:
		h.Healthy = true
	}
	return h
}
