package main

import (
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This notices a renamed package or function without compiling anything.
func TestListsNameWhatExists(t *testing.T) {
	t.Chdir("../..")
	targets, err := parseTargets(packagesText)
	if err != nil {
		t.Fatal(err)
	}
	for _, target := range targets {
		if _, err := versionOf(target.suites, ""); err != nil {
			t.Errorf("packages.txt: %v", err)
		}
		for _, name := range target.without {
			if exec.Command("git", "grep", "-q", "^func "+name+"(", "--", target.dir).Run() != nil {
				t.Errorf("packages.txt leaves out a test that %s does not have: %s", target.dir, name)
			}
		}
	}
	reasons, err := parseSurvivors(survivorsText)
	if err != nil {
		t.Fatal(err)
	}
	for name := range reasons {
		place, _, _ := strings.Cut(name, ":")
		file, function, _ := strings.Cut(place, " ")
		source, _ := os.ReadFile(file) // a missing one has no function
		listed := slices.ContainsFunc(targets, func(t target) bool { return t.dir == path.Dir(file) })
		if !listed || !strings.Contains(string(source), " "+function+"(") {
			t.Errorf("survivors.txt has a mutant that no longer exists: %s", name)
		}
	}
}

// inSample changes to a copy of the sample package, which is then the directory p.
func inSample(t *testing.T) target {
	dir := t.TempDir()
	if err := os.CopyFS(dir+"/p", os.DirFS("testdata/sample")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	write(t, "go.mod", "module sample\n\ngo 1.24\n")
	return target{dir: "p", suites: []string{"p"}}
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// sampleFates has each mutant of the sample, after what its test does about it.
var sampleFates = []string{
	"killed check: age < -limit() -> false",
	"killed check: age < -limit() -> true",
	"UNREACHED check: age < -limit() -> <=",
	"killed check: -limit() -> positive",
	"killed decide: check(age) -> dropped",
	"SURVIVED decide: remove(file) -> dropped",
	"killed decide: mode: erase -> another",
	"SURVIVED decide: force: true -> false",
	`UNREACHED remove: file == "" -> false`,
	`killed remove: file == "" -> true`,
	"SURVIVED remove: os.Remove(file) -> dropped",
}

func TestKindsOfMutants(t *testing.T) {
	p, err := instrument(inSample(t).dir)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.EqualFunc(p.mutants, sampleFates, func(m mutant, want string) bool {
		_, name, _ := strings.Cut(want, " ")
		return m.name == "p/sample.go "+name
	}) {
		t.Errorf("got %v", p.mutants)
	}
	o := options{mutants: regexp.MustCompile("decide"), sample: 2, seed: 7}
	if chosen := o.choose(p.mutants); len(chosen) != 2 || !slices.Equal(chosen, o.choose(p.mutants)) {
		t.Errorf("one seed chooses %v, and %v", chosen, o.choose(p.mutants))
	}
}

func TestARunResumesUntilAFileChanges(t *testing.T) {
	sample := inSample(t)
	knows := func(retry bool, want int) *record {
		t.Helper()
		r, err := openRecord(sample, "^Test", retry)
		if err != nil || len(r.fates) != want {
			t.Fatalf("got %v, %v; want %d fates", r, err, want)
		}
		return r
	}
	r := knows(false, 0)
	for name, f := range map[string]fate{"a b": killed, "c d": survived} {
		if err := r.add(mutant{name: name}, f); err != nil {
			t.Fatal(err)
		}
	}
	knows(false, 2)
	write(t, "p/more_test.go", "package sample\n")
	knows(false, 0)
	if r := knows(true, 1); r.fates["a b"] != killed {
		t.Errorf("a retry knows %v", r.fates)
	}
}

func TestOnlyAReasonExcusesASurvivor(t *testing.T) {
	if _, err := parseSurvivors("# why\na\n\nb\n"); err == nil {
		t.Error("b needs no reason")
	}
	reasons, err := parseSurvivors("# why\na\n")
	if err != nil {
		t.Fatal(err)
	}
	var got tally
	for name, f := range map[string]fate{"a": survived, "b": survived, "c": killed, "d": unreached} {
		got.add(mutant{name: name}, f, reasons)
	}
	if want := (tally{killed: 1, explained: 1, unexplained: 2}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
