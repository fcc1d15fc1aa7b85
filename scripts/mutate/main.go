// Command mutate checks that fast tests guard the packages that erase, unseal, sign, admit or
// filter. It makes one small change at a time, and reports those with which the tests still pass.
// It compiles with an overlay, and never edits the tree. Run it in the repository's root.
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
	"regexp"
	"slices"
	"time"
)

//go:embed packages.txt
var packagesText string

//go:embed survivors.txt
var survivorsText string

type options struct {
	mutants     *regexp.Regexp
	tests       string
	sample      int
	seed        uint64
	list, retry bool
}

func main() {
	o, packages := options{mutants: regexp.MustCompile("")}, regexp.MustCompile("")
	flag.TextVar(packages, "packages", packages, "mutate the packages of packages.txt that match this regular `expression` (default: those with a limit)")
	flag.TextVar(o.mutants, "mutants", o.mutants, "run only the mutants whose names match this regular `expression`")
	flag.StringVar(&o.tests, "run", "^(Test|Fuzz)", "run only the tests that match this regular `expression`")
	flag.IntVar(&o.sample, "sample", 0, "run at most this many mutants of each package; 0 runs all")
	flag.Uint64Var(&o.seed, "seed", 1, "chooses the sample")
	flag.BoolVar(&o.list, "list", false, "print the mutants, and run nothing")
	flag.BoolVar(&o.retry, "retry", false, "after adding tests: take what an earlier run has killed for killed")
	flag.Parse()
	if flag.NArg() > 0 || o.sample < 0 {
		flag.Usage()
		os.Exit(2)
	}
	if err := o.run(packages); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func (o options) run(packages *regexp.Regexp) error {
	reasons, err := parseSurvivors(survivorsText)
	if err != nil {
		return err
	}
	targets, err := parseTargets(packagesText)
	if err != nil {
		return err
	}
	targets = slices.DeleteFunc(targets, func(t target) bool {
		if packages.String() == "" {
			return t.limit == noLimit
		}
		return !packages.MatchString(t.dir)
	})
	if len(targets) == 0 {
		return errors.New("no package of scripts/mutate/packages.txt matches")
	}
	var failures []error
	for _, t := range targets {
		if err := o.check(t, reasons); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", t.dir, err))
		}
	}
	return errors.Join(failures...)
}

// check prints what becomes of a package's mutants, and fails if too many survive.
func (o options) check(t target, reasons map[string]string) error {
	start := time.Now()
	p, err := instrument(t.dir)
	if err != nil {
		return err
	}
	for _, name := range p.stale(reasons) {
		fmt.Println("no longer exists, and can leave survivors.txt:", name)
	}
	mutants := o.choose(p.mutants)
	if o.list {
		for _, m := range mutants {
			fmt.Println(m)
		}
		return nil
	}
	results, err := openRecord(t, o.tests, o.retry)
	if err != nil {
		return err
	}
	if err := p.try(t, o.tests, mutants, results); err != nil {
		return err
	}
	var count tally
	for _, m := range mutants {
		if remark := count.add(m, results.fates[m.name], reasons); remark != "" {
			fmt.Println(remark)
		}
	}
	fmt.Printf("%s: %v (%v)\n", t.dir, count, time.Since(start).Round(time.Second))
	if t.limit != noLimit && count.unexplained > t.limit {
		return fmt.Errorf("%d mutants survive, and packages.txt allows %d: add tests, or reasons to survivors.txt", count.unexplained, t.limit)
	}
	return nil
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
