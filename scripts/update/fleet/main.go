// Fleet measures updateserver, confined to one core, while simulated nodes poll it and then
// all update. Called by `make bench-update`.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/applets/node/updateserver"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

const (
	oldVersion = "1.0.0"
	newVersion = "1.1.0"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "updateserver" {
		os.Exit(cli.Applet{Main: updateserver.Main}.Run(os.Args[1], os.Args[2:]))
	}
	nodes := flag.Int("nodes", 10_000, "simulated nodes")
	parallel := flag.Int("parallel", 64, "nodes that are connected at once")
	flag.Parse()
	log.SetFlags(0)
	if *nodes < 1 || *parallel < 1 || flag.NArg() > 0 {
		log.Fatal("usage: fleet [-nodes N] [-parallel N]")
	}
	if err := run(*nodes, *parallel); err != nil {
		log.Fatal("fleet: ", err)
	}
}

func run(nodes, parallel int) (err error) {
	dir, err := os.MkdirTemp("", "fleet-")
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, os.RemoveAll(dir)) }()
	s, err := startServer(dir)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, s.stop()) }()

	fmt.Printf("%d nodes, %d at once, a connection each; plain HTTP on loopback; %d kB payload; server on one core\n\n", nodes, parallel, payloadSize/1000)
	fmt.Printf("%-8s %9s %9s %11s %9s %9s %9s\n", "phase", "requests", "wall", "server CPU", "p50", "p99", "RSS")
	if err := measure("poll", s, nodes, parallel, func(n *node) error { return n.poll("") }); err != nil {
		return err
	}
	metadata, err := s.publish()
	if err != nil {
		return err
	}
	if err := measure("update", s, nodes, parallel, func(n *node) error { return n.update(metadata) }); err != nil {
		return err
	}
	values, err := s.metrics()
	if updated := values[fmt.Sprintf(`updateserver_nodes{group="stable",version=%q}`, newVersion)]; err == nil && int(updated) != nodes {
		return fmt.Errorf("the server counts %g of %d nodes on %s", updated, nodes, newVersion)
	}
	return err
}

// measure lets every node act once, and prints a row.
func measure(phase string, s *server, nodes, parallel int, act func(*node) error) error {
	before, err := s.metrics()
	if err != nil {
		return err
	}
	start, byNode := time.Now(), make([][]time.Duration, nodes)
	var group errgroup.Group
	group.SetLimit(parallel)
	for i := range nodes {
		group.Go(func() error {
			n := newNode(s, i)
			defer n.client.CloseIdleConnections()
			err := act(n)
			byNode[i] = n.latencies
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	after, err := s.metrics() // also makes the server store what it has received
	if err != nil {
		return err
	}
	latencies := slices.Concat(byNode...)
	slices.Sort(latencies)
	percentile := func(p int) float64 { return latencies[len(latencies)*p/100].Seconds() * 1000 }
	fmt.Printf("%-8s %9d %7.1f s %9.1f s %6.1f ms %6.1f ms %5.0f MiB\n", phase, len(latencies), time.Since(start).Seconds(),
		after["process_cpu_seconds_total"]-before["process_cpu_seconds_total"], percentile(50), percentile(99), after["process_resident_memory_bytes"]/(1<<20))
	return nil
}
