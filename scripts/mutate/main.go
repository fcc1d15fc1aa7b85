// Command mutate checks that tests guard the decisions about trust, rollback and deletion. It
// forces each condition of the code in targets.go to true and to false, and fails if the tests
// still pass and survivors.txt gives no reason. It compiles with an overlay, and never edits the
// tree. Run it in the repository's root; `make test-full part=mutation` does.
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

//go:embed survivors.txt
var survivorsText string

type options struct {
	packages, mutants *regexp.Regexp
	sample            int
	seed              uint64
}

func main() {
	o := options{packages: regexp.MustCompile(""), mutants: regexp.MustCompile("")}
	flag.TextVar(o.packages, "packages", o.packages, "mutate only the packages that match this regular `expression`")
	flag.TextVar(o.mutants, "mutants", o.mutants, "run only the mutants whose names match this regular `expression`")
	flag.IntVar(&o.sample, "sample", 0, "run at most this many mutants of each package; 0 runs all")
	flag.Uint64Var(&o.seed, "seed", 1, "chooses the sample")
	flag.Parse()
	if flag.NArg() > 0 || o.sample < 0 {
		flag.Usage()
		os.Exit(2)
	}
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	reasons, err := parseSurvivors(survivorsText)
	if err != nil {
		return err
	}
	var total tally
	for _, t := range targets() {
		if !o.packages.MatchString(t.dir) {
			continue
		}
		start := time.Now()
		outcomes, err := o.try(t)
		if err != nil {
			return fmt.Errorf("cannot mutate %s: %w", t.dir, err)
		}
		var own tally
		for _, outcome := range outcomes {
			own.add(outcome, reasons)
			total.add(outcome, reasons)
			if remark := outcome.remark(reasons); remark != "" {
				fmt.Println(remark)
			}
		}
		fmt.Printf("%s: %v (%v)\n", t.dir, own, time.Since(start).Round(time.Second))
	}
	fmt.Println("in all:", total)
	switch {
	case total == tally{}:
		return errors.New("no mutant matches the options")
	case total.unexplained > 0:
		return errors.New("add a test for each survivor, or its reason to scripts/mutate/survivors.txt")
	}
	return nil
}

func (o options) try(t target) ([]outcome, error) {
	p, err := instrument(os.DirFS("."), t)
	if err != nil {
		return nil, err
	}
	p.mutants = o.choose(p.mutants)
	if len(p.mutants) == 0 {
		return nil, nil
	}
	return p.try()
}

func (o options) choose(mutants []mutant) []mutant {
	mutants = slices.DeleteFunc(mutants, func(m mutant) bool { return !o.mutants.MatchString(m.name) })
	if o.sample == 0 || o.sample >= len(mutants) {
		return mutants
	}
	random := rand.New(rand.NewPCG(o.seed, 0))
	random.Shuffle(len(mutants), func(i, j int) { mutants[i], mutants[j] = mutants[j], mutants[i] })
	return mutants[:o.sample]
}
