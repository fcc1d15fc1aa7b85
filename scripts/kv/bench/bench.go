// Bench measures kvd beside the real etcd, on one machine and disk and with one client that
// costs little, and prints the ratios that the store has to reach. Called by `make bench-kv`.
//
// Both run at once, and the work is given to them in turn, so that what else the machine does
// slows both alike. Of everything the median of the rounds counts; on a busy machine trust the
// processor time per request, not the seconds. Every row gets new stores, so its figures do
// not depend on which other rows run.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/scripts/kv/cluster"
)

// A figure is one thing that a measurement finds.
type figure struct {
	name  string
	goal  string // that its ratio to etcd's has to reach
	value float64
}

// A measurement gives a store something to do.
type measurement struct {
	name   string
	rounds int
	setup  func(store) error // brings a new store into the state that the name promises
	run    func(store) ([]figure, error)
}

// A store is what is measured: the first member takes the requests.
type store []*cluster.Member

var options = flag.String("options", "", "further `flags` for kvd, such as those of backups")

func main() {
	ours := flag.String("program", "build/corebox", "kvd binary (`file`); it is run as etcd")
	theirs := flag.String("etcd", "build/peers/etcd", "the `file` to compare with")
	run := flag.String("run", ".", "run only rows whose name and member count match this `expression`")
	dir := flag.String("dir", "build/bench", "`directory` for data and logs")
	flag.Parse()
	err := cluster.Enter()
	if err == nil {
		err = bench([]string{*theirs, *ours}, *dir, *run)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func bench(programs []string, dir, run string) error {
	wanted, err := regexp.Compile(run)
	if err != nil {
		return err
	}
	if *keys != 1_000_000 {
		fmt.Printf("With -keys, the rows for a million keys have %d.\n", *keys)
	}
	fmt.Printf("%-75s %10s %10s %8s  %s\n", "", "etcd", "kvd", "ratio", "goal")
	number := 0
	for _, part := range []struct {
		title        string
		size         int
		relay        bool
		measurements []measurement
	}{
		{"1 member", 1, false, slices.Concat(small, watching, million, large)},
		{"3 members", 3, false, slices.Concat(small, kubernetes, catchingUp)},
		{"3 members 10 ms apart", 3, true, distant},
	} {
		for _, m := range part.measurements {
			if !wanted.MatchString(m.name + ", " + part.title) {
				continue
			}
			var configs []cluster.Config
			for _, program := range programs {
				number++
				configs = append(configs, cluster.Config{Program: program, Size: part.size, Number: number, Dir: filepath.Join(dir, fmt.Sprint(number)), Disk: true, Relay: part.relay, Options: []string{"--quota-backend-bytes=8589934592"}})
			}
			configs[1].Options = append(configs[1].Options, strings.Fields(*options)...)
			if err := row(m, part.title, configs); err != nil {
				return fmt.Errorf("%s, %s: %w", m.name, part.title, err)
			}
		}
	}
	if number == 0 {
		return fmt.Errorf("no row matches %q", run)
	}
	return nil
}

// row starts a store for each config, sets it up, measures, and leaves only the logs.
func row(m measurement, title string, configs []cluster.Config) (err error) {
	var stores []store
	defer func() {
		for i, s := range stores {
			for _, member := range s {
				member.Kill()
				err = errors.Join(err, os.RemoveAll(filepath.Join(configs[i].Dir, member.Name)))
			}
		}
	}()
	for _, config := range configs {
		if err := os.RemoveAll(config.Dir); err != nil {
			return err
		}
		members, err := cluster.Start(config)
		if err != nil {
			return err
		}
		stores = append(stores, members)
	}
	for _, s := range stores {
		if err := s.leadFromFirst(); err != nil {
			return err
		}
		if err := m.setup(s); err != nil {
			return err
		}
	}
	return compare(m, title, stores)
}

// compare runs the measurement with each store in turn and prints a line for each figure.
func compare(m measurement, title string, stores []store) error {
	rounds := make([][][]figure, len(stores)) // of each store
	for range m.rounds {
		for i, s := range stores {
			figures, err := m.run(s)
			if err != nil {
				return fmt.Errorf("%s: %w", []string{"etcd", "kvd"}[i], err)
			}
			rounds[i] = append(rounds[i], figures)
		}
	}
	for i, f := range rounds[0][0] {
		theirs, ours := median(rounds[0], i), median(rounds[1], i)
		fmt.Printf("%-75s %10s %10s %7.2fx  %s\n", m.name+", "+title+": "+f.name, short(theirs), short(ours), ours/theirs, f.goal)
	}
	return nil
}

func median(rounds [][]figure, i int) float64 {
	values := lists.Map(rounds, func(figures []figure) float64 { return figures[i].value })
	slices.Sort(values)
	return values[len(values)/2]
}

// short prints three digits that matter, and never an exponent.
func short(v float64) string {
	if v >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}
