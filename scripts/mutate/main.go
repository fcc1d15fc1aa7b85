// Command mutate checks that fast tests notice every small change to a guard: a function that
// erases, unseals, signs, admits, filters, fences or pins. It compiles with an overlay, and never
// edits the tree. Run it in the repository's root.
//
// The tests run in bubblewrap, on a read-only host without a network, because a mutant may erase
// the wrong thing. Tests that need a loop device or start a container cannot run there.
package main

import (
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"regexp"
	"slices"
	"syscall"
	"time"
)

//go:embed guards.txt
var guardsText string

//go:embed survivors.txt
var survivorsText string

type options struct {
	packages, mutants    *regexp.Regexp
	whole, tests         string
	sample               int
	seed                 uint64
	list, retry, verbose bool
	omissions            bool
}

func main() {
	o := options{packages: regexp.MustCompile(""), mutants: regexp.MustCompile("")}
	flag.TextVar(o.packages, "packages", o.packages, "mutate only the packages of guards.txt that match this regular `expression`")
	flag.StringVar(&o.whole, "whole", "", "mutate every function of the package in this `directory`, and only report the survivors")
	flag.BoolVar(&o.omissions, "omissions", false, "with -whole: mutate as if each function were marked with \"!\" in guards.txt")
	flag.TextVar(o.mutants, "mutants", o.mutants, "run only the mutants whose names match this regular `expression`")
	flag.StringVar(&o.tests, "run", "", "run the tests that match this regular `expression`, instead of those in guards.txt")
	flag.IntVar(&o.sample, "sample", 0, "run at most this many mutants of each package; 0 runs all")
	flag.Uint64Var(&o.seed, "seed", 1, "chooses the sample")
	flag.BoolVar(&o.list, "list", false, "print the mutants, and run nothing")
	flag.BoolVar(&o.retry, "retry", false, "after adding tests, or to resume: leave out the mutants that the last run has killed")
	flag.BoolVar(&o.verbose, "v", false, "print how long each test takes, and how many mutants it has killed")
	flag.Parse()
	if flag.NArg() > 0 || o.sample < 0 || o.omissions && o.whole == "" {
		flag.Usage()
		os.Exit(2)
	}
	if err := o.run(); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func (o options) run() error {
	reasons, err := parseSurvivors(survivorsText)
	if err != nil {
		return err
	}
	if o.whole != "" {
		dir := path.Clean(o.whole)
		_, err := o.mutate(target{dir: dir, suites: []string{dir}, onlyOmissions: o.omissions}, reasons)
		return err
	}
	targets, err := parseGuards(guardsText)
	if err != nil {
		return err
	}
	targets = slices.DeleteFunc(targets, func(t target) bool { return !o.packages.MatchString(t.dir) })
	if len(targets) == 0 {
		return errors.New("no package of scripts/mutate/guards.txt matches; -whole takes any other")
	}
	var failures []error
	for _, t := range targets {
		if err := o.check(t, reasons); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", t.dir, err))
		}
	}
	return errors.Join(failures...)
}

// check fails if a mutant of a package's guards survives without a reason.
func (o options) check(t target, reasons map[string]string) error {
	survivors, err := o.mutate(t, reasons)
	if err == nil && survivors > 0 {
		return fmt.Errorf("%d mutants survive: add tests, and name them in guards.txt, or add reasons to survivors.txt", survivors)
	}
	return err
}

// mutate prints the mutants that survive without a reason, and counts them. Those with one do not run.
func (o options) mutate(t target, reasons map[string]string) (survivors int, err error) {
	start, cpuBefore := time.Now(), cpuTime()
	p, err := instrument(t)
	if err != nil {
		return 0, err
	}
	if err := p.checkLists(reasons); err != nil {
		return 0, err
	}
	chosen := o.choose(p.mutants)
	if o.list {
		for _, m := range chosen {
			fmt.Println(m)
		}
		return 0, nil
	}
	results, err := openRecord(t.dir, o.retry)
	if err != nil {
		return 0, err
	}
	mutants := slices.DeleteFunc(slices.Clone(chosen), func(m mutant) bool { return reasons[m.name] != "" })
	if err := o.try(p, mutants, results); err != nil {
		return 0, err
	}
	for _, m := range mutants {
		if results.fates[m.name] != killed {
			survivors++
		}
	}
	fmt.Printf("%s: %d mutants, %d killed, %d with a reason, %d survive without one (%v, %v of CPU time)\n",
		t.dir, len(chosen), len(mutants)-survivors, len(chosen)-len(mutants), survivors, time.Since(start).Round(time.Second), (cpuTime() - cpuBefore).Round(time.Second))
	return survivors, nil
}

// cpuTime includes that of the compiler and the tests.
func cpuTime() (sum time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var usage syscall.Rusage
		_ = syscall.Getrusage(who, &usage) // the arguments are valid
		sum += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	return sum
}

func (o options) choose(all []mutant) []mutant {
	mutants := slices.DeleteFunc(slices.Clone(all), func(m mutant) bool { return !o.mutants.MatchString(m.name) })
	if o.sample == 0 || o.sample >= len(mutants) {
		return mutants
	}
	random := rand.New(rand.NewPCG(o.seed, 0))
	random.Shuffle(len(mutants), func(i, j int) { mutants[i], mutants[j] = mutants[j], mutants[i] })
	return mutants[:o.sample]
}
