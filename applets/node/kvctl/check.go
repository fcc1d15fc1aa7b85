package kvctl

import (
	"context"
	"errors"
	"fmt"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/node/kvctl/internal/load"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

func (t *tool) check() *ucli.Command {
	name := t.Name + " check "
	flags := func(prefix string) []ucli.Flag {
		return []ucli.Flag{
			&ucli.StringFlag{Name: "load", Value: "s", Usage: "workload `SIZE`: s, m, l or xl"},
			&ucli.StringFlag{Name: "prefix", Value: prefix, Usage: "key `PREFIX` for the test; its keys are deleted afterwards"},
			&ucli.BoolFlag{Name: "auto-compact", Usage: "compact the history after the test"},
			&ucli.BoolFlag{Name: "auto-defrag", Usage: "defragment after the test"},
		}
	}
	return &ucli.Command{
		Name: "check", Usage: "Check cluster performance", Description: name + "perf --load m",
		Subcommands: []*ucli.Command{
			{
				Name: "perf", Usage: "Measure write throughput and latency for one minute", Description: name + "perf --load m",
				Flags: flags("/etcdctl-check-perf/"), Action: t.long(noOperands(), checkPerf),
			}, {
				Name: "datascale", Usage: "Measure memory usage for a number of keys", Description: name + "datascale --load s",
				Flags: flags("/etcdctl-check-datascale/"), Action: t.long(noOperands(), checkDatascale),
			},
		},
	}
}

// A size is how much a check does.
type size struct{ clients, rate, keys int }

func sizeOf(load string) (size, error) {
	switch load {
	case "s", "small":
		return size{50, 150, 10_000}, nil
	case "m", "medium":
		return size{200, 1000, 100_000}, nil
	case "l", "large":
		return size{500, 8000, 1_000_000}, nil
	case "xl", "xLarge":
		return size{1000, 15_000, 3_000_000}, nil
	}
	return size{}, exitcode.Errorf(exitcode.BadFeature, "unknown load option %v", load)
}

// crowd connects many clients and makes sure that the test removes no keys but its own.
func (r *request) crowd(ctx context.Context, clients int) (stores []*clientv3.Client, closeAll func(), err error) {
	prefix := r.String("prefix")
	found, err := timed{r.store, r}.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithLimit(1))
	if err != nil {
		return nil, nil, err
	}
	if len(found.Kvs) > 0 {
		return nil, nil, exitcode.Errorf(exitcode.InvalidInput, "prefix %q has keys. Delete with '%s del --prefix %s' first", prefix, r.tool.Name, prefix)
	}
	options := r.dialOptions
	closeAll = func() {
		for _, store := range stores {
			store.Close()
		}
	}
	for range clients {
		store, err := options.Dial()
		if err != nil {
			closeAll()
			return nil, nil, err
		}
		stores = append(stores, store)
	}
	return stores, closeAll, nil
}

// cleanUp removes the keys of a test, also after a signal.
func (r *request) cleanUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	removed, err := r.store.Delete(ctx, r.String("prefix"), clientv3.WithPrefix())
	if err != nil {
		return fmt.Errorf("cannot delete the test keys: %w", err)
	}
	if r.Bool("auto-compact") {
		if _, err := r.store.Compact(ctx, removed.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
			return err
		}
		fmt.Fprintf(r.tool.Out, "Compacted with revision %d\n", removed.Header.Revision)
	}
	if r.Bool("auto-defrag") {
		for _, endpoint := range r.store.Endpoints() {
			if _, err := r.store.Defragment(ctx, endpoint); err != nil {
				return err
			}
			fmt.Fprintf(r.tool.Out, "Defragmented %q\n", endpoint)
		}
	}
	return nil
}

func checkPerf(ctx context.Context, r *request) error {
	size, err := sizeOf(r.String("load"))
	if err != nil {
		return err
	}
	stores, closeAll, err := r.crowd(ctx, size.clients)
	if err != nil {
		return err
	}
	defer closeAll()
	minute, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	report := load.Plan{Stores: stores, Prefix: r.String("prefix"), KeySize: 256, Value: string(make([]byte, 1024)), Rate: size.rate}.Run(minute)
	if err := r.cleanUp(ctx); err != nil {
		return err
	}
	failed := r.errors(report)
	judge := func(bad bool, ifBad, ifGood string, args ...any) {
		if bad {
			fmt.Fprintf(r.tool.Out, ifBad+"\n", args...)
		} else {
			fmt.Fprintf(r.tool.Out, ifGood+"\n", args...)
		}
		failed = failed || bad
	}
	judge(report.PerSec <= 0.9*float64(size.rate), "FAIL: Throughput too low: %d writes/s", "PASS: Throughput is %d writes/s", int(report.PerSec)+1)
	judge(report.Slowest > 500*time.Millisecond, "Slowest request took too long: %fs", "PASS: Slowest request took %fs", report.Slowest.Seconds())
	judge(report.StdDev > 100*time.Millisecond, "Stddev too high: %fs", "PASS: Stddev is %fs", report.StdDev.Seconds())
	if failed {
		fmt.Fprintln(r.tool.Out, "FAIL")
		return exitcode.Silent
	}
	fmt.Fprintln(r.tool.Out, "PASS")
	return nil
}

func (r *request) errors(report load.Report) bool {
	if len(report.Errors) == 0 {
		return false
	}
	fmt.Fprintln(r.tool.Out, "FAIL: too many errors")
	for text, count := range report.Errors {
		fmt.Fprintf(r.tool.Out, "FAIL: ERROR(%v) -> %d\n", text, count)
	}
	return true
}

func checkDatascale(ctx context.Context, r *request) error {
	size, err := sizeOf(r.String("load"))
	if err != nil {
		return err
	}
	stores, closeAll, err := r.crowd(ctx, size.clients)
	if err != nil {
		return err
	}
	defer closeAll()
	options := r.dialOptions
	before, err := options.Metric(ctx, "process_resident_memory_bytes")
	if err != nil {
		return err
	}
	fmt.Fprintf(r.tool.Out, "Start data scale check for work load [%v key-value pairs, 1024 bytes per key-value, %v concurrent clients].\n", size.keys, size.clients)
	r.tool.Out.Flush()
	report := load.Plan{Stores: stores, Prefix: r.String("prefix"), KeySize: 512, Value: string(make([]byte, 512)), Writes: size.keys}.Run(ctx)
	after, err := options.Metric(context.WithoutCancel(ctx), "process_resident_memory_bytes")
	if err := errors.Join(err, r.cleanUp(ctx)); err != nil {
		return err
	}
	if r.errors(report) {
		return exitcode.Silent
	}
	fmt.Fprintf(r.tool.Out, "PASS: Approximate system memory used : %.2f MB.\n", (after-before)/(1<<20))
	return nil
}
