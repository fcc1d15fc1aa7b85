// Faults runs four members of the store, three of them voting, under load while their processes
// are stopped, killed and paused, their networks cut, their disks filled and wiped, their clocks
// set and their membership changed, and then judges what the clients saw (package history).
// With -released it does a rolling upgrade and rollback instead.
package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/corebox-os/corebox/scripts/kv/cluster"
)

var distant bool

func main() {
	program := flag.String("program", "build/corebox", "kvd binary (`file`); it is run as etcd")
	length := flag.Duration("for", time.Minute, "duration of the run")
	seed := flag.Uint64("seed", uint64(time.Now().UnixNano()), "random seed")
	logs := flag.String("logs", "build/faults", "`directory` for the members' logs")
	released := flag.String("released", "", "`file` of an earlier release to upgrade from and roll back to")
	flag.BoolVar(&distant, "distant", false, "add latency to the links between members, and faults that raise it")
	flag.Parse()
	err := cluster.Enter()
	if err == nil {
		fmt.Printf("seed %d\n", *seed)
		err = prove(*program, *released, *logs, *length, rand.New(rand.NewPCG(*seed, 0)))
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "faults with seed %d: %v\n", *seed, err)
		os.Exit(1)
	}
}

func prove(program, released, logs string, length time.Duration, random *rand.Rand) error {
	config := cluster.Config{Program: released, Size: 3, Number: 1, Dir: logs, Relay: distant, Options: []string{"--corrupt-check-time=3s"}}
	if released == "" { // a voter that a fault keeps away loses its vote to the fourth member
		config.Program, config.Size = program, 4
		config.Options = append(config.Options, "--voters=3", "--replace-voter-after=1s")
	}
	members, err := cluster.Start(config)
	if err != nil {
		return err
	}
	if distant {
		faults = append(faults, fault{"delay", delay(150 * time.Millisecond), delay(usualDelay)})
		for _, m := range members {
			m.SetDelay(usualDelay)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), length+5*time.Minute)
	defer cancel()
	if err := ready(ctx, members); err != nil {
		return err
	}
	load, err := startLoad(ctx, members)
	if err != nil {
		return err
	}
	if released == "" {
		err = torment(ctx, members, length, random)
	} else {
		err = roll(ctx, members, released, program, random)
	}
	if err != nil {
		return err
	}
	if err := ready(ctx, members); err != nil {
		return err
	}
	if err := sameData(ctx, members); err != nil {
		return err
	}
	return load.judge(ctx)
}

// ready waits until all members serve; after the last fault that has to be soon.
func ready(ctx context.Context, members []*cluster.Member) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, m := range members {
		if err := m.Ready(ctx); err != nil {
			return err
		}
	}
	return nil
}
