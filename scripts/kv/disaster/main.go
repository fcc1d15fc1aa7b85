// Disaster runs three members under Kubernetes' load, with backups to a directory or a real S3
// server. It replaces a member that holds a large store, lets the leader run with a clock a year
// ahead and kills it, deletes a namespace by accident, and then restores the cluster to the moment
// before. `make test-full part=kv` runs it.
//
// With -bench, it times the start and the restore of one member, with and without the memory limit.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/corebox-os/corebox/scripts/kv/cluster"
)

func main() {
	d := &drill{size: 3}
	flag.StringVar(&d.program, "program", "build/corebox", "corebox binary (`file`)")
	flag.StringVar(&d.minio, "minio", "", "the S3 server (`file`); without one, the backups go to a directory")
	flag.StringVar(&d.dir, "dir", "build/disaster", "`directory` for data and logs; it is emptied first")
	flag.IntVar(&d.megabytes, "megabytes", 1000, "size of the store")
	flag.Int64Var(&d.memory, "memory", 0, "memory limit of each member and each restore in `MiB`, which needs root; 0 for none")
	flag.IntVar(&d.rate, "rate", 500, "most `updates` in a second")
	bench := flag.String("bench", "", "in place of the drill, time the rows that match this `expression`; the data stays in -dir for the next run")
	flag.Parse()
	err := cluster.Enter()
	if err == nil {
		d.dir, err = filepath.Abs(d.dir)
	}
	switch {
	case err != nil:
	case *bench != "":
		err = d.bench(*bench)
	default:
		err = d.run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "disaster:", err)
		os.Exit(1)
	}
}

func (d *drill) run() (err error) {
	if err := os.RemoveAll(d.dir); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	defer func() { err = errors.Join(err, d.removeLimits()) }()
	for _, step := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"start the members", d.start},
		{"fill the store", d.fill},
		{"start the load", d.startLoad},
		{"replace a member", d.replaceFollower},
		{"kill a leader whose clock is wrong", d.killLeader},
		{"delete a namespace", d.deleteNamespace},
		{"lose all members", d.loseAll},
		{"find the moment before", d.findMoment},
		{"restore", d.restore},
		{"compare", d.compare},
	} {
		start := time.Now()
		if err := step.do(ctx); err != nil {
			return fmt.Errorf("cannot %s: %w", step.name, err)
		}
		fmt.Printf("%6.1f s: %s\n", time.Since(start).Seconds(), step.name)
		if err := d.checkMemory(); err != nil {
			return err
		}
	}
	return d.cleanUp(ctx)
}

// cleanUp leaves only the logs.
func (d *drill) cleanUp(ctx context.Context) error {
	if err := d.loseAll(ctx); err != nil {
		return err
	}
	return d.removeBackups()
}

// until repeats a check until it passes, and returns its last error when the context ends.
func until(ctx context.Context, check func(context.Context) error) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, 20*time.Second)
		err := check(attempt)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}
