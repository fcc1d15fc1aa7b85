package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// This notices a renamed package, function or test without compiling anything.
func TestListsNameWhatExists(t *testing.T) {
	t.Chdir("../..")
	targets, err := parseGuards(guardsText)
	require.NoError(t, err)
	var guards []string
	for _, target := range targets {
		_, err := target.testPattern()
		require.NoError(t, err)
		for _, dir := range target.suites {
			require.DirExists(t, dir)
		}
		guards = append(guards, target.guards...)
	}
	for _, guard := range guards {
		file, function, _ := strings.Cut(guard, " ")
		functions, err := functionsIn(file)
		require.NoError(t, err)
		require.Contains(t, functions, function, "guards.txt has to follow the guards of %s", file)
	}
	reasons, err := parseSurvivors(survivorsText)
	require.NoError(t, err)
	for name := range reasons {
		require.True(t, slices.Contains(guards, guardOf(name)), "survivors.txt has a mutant of no guard: %s", name)
	}
}

func TestMalformedListsAreRefused(t *testing.T) {
	for _, text := range []string{"p\n", "  a.go f\n", "p\n  a.go\n", "p\n  f g\n", "p\n  tests TestA\n"} {
		_, err := parseGuards(text)
		require.Error(t, err, text)
	}
	_, err := parseSurvivors("# why\na\n\nb\n")
	require.ErrorContains(t, err, "no reason for b")
}

// inSample changes to a copy of the sample package, which is then the directory p.
func inSample(t *testing.T, guards ...string) target {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir+"/p", os.DirFS("testdata/sample")))
	t.Chdir(dir)
	require.NoError(t, os.WriteFile("go.mod", []byte("module sample\n\ngo 1.24\n"), 0o644))
	return target{dir: "p", suites: []string{"p"}, guards: guards}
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
	p, err := instrument(inSample(t))
	require.NoError(t, err)
	require.Len(t, p.mutants, len(sampleFates))
	for i, m := range p.mutants {
		_, name, _ := strings.Cut(sampleFates[i], " ")
		require.Equal(t, "p/sample.go "+name, m.name)
	}
	o := options{mutants: regexp.MustCompile("decide"), sample: 2, seed: 7}
	require.Len(t, o.choose(p.mutants), 2)
	require.Equal(t, o.choose(p.mutants), o.choose(p.mutants))
}

func TestOnlyGuardsAreMutatedAndEachHasAMutant(t *testing.T) {
	p, err := instrument(inSample(t, "p/sample.go remove"))
	require.NoError(t, err)
	require.Len(t, p.mutants, 3)
	require.NoError(t, p.checkLists(map[string]string{p.mutants[0].name: "why"}))
	require.ErrorContains(t, p.checkLists(map[string]string{"p/sample.go remove: gone -> true": "why"}), "no longer exists")
	for _, guard := range []string{"p/sample.go limit", "p/sample.go renamed"} {
		p.guards = []string{guard}
		require.ErrorContains(t, p.checkLists(nil), guard)
	}
}

func TestTestsAreNamedOrInANamedFile(t *testing.T) {
	sample := inSample(t)
	for _, name := range []string{"TestDecide", "sample_test.go"} {
		sample.tests = []string{name}
		pattern, err := sample.testPattern()
		require.NoError(t, err)
		require.Equal(t, "^(TestDecide)$", pattern)
	}
	sample.tests = []string{"TestDecide", "TestRenamed"}
	_, err := sample.testPattern()
	require.ErrorContains(t, err, "TestRenamed")
}

func TestOnlyARetryKeepsKills(t *testing.T) {
	t.Chdir(t.TempDir())
	open := func(retry bool) *record {
		r, err := openRecord("p", retry)
		require.NoError(t, err)
		return r
	}
	r := open(false)
	require.NoError(t, r.add(mutant{name: "a b"}, killed))
	require.NoError(t, r.add(mutant{name: "c d"}, survived))
	require.Equal(t, map[string]fate{"a b": killed}, open(true).fates)
	require.Empty(t, open(false).fates)
	require.Empty(t, open(true).fates)
}

func TestATimeoutOnABusyHostIsNoKill(t *testing.T) {
	const usual = time.Second
	fails, passes := outcome{took: usual}, outcome{passed: true, took: usual}
	timesOut, crawls := outcome{took: 14 * usual}, outcome{passed: true, took: 20 * usual}
	for name, c := range map[string]struct {
		runs           []outcome // with the mutant, without it, and with it again
		killed, judged bool
	}{
		"a survivor":                {[]outcome{passes}, false, true},
		"a failed assertion":        {[]outcome{fails}, true, true},
		"an endless loop":           {[]outcome{{endless: true, took: time.Hour}}, true, true},
		"a mutant that hangs":       {[]outcome{timesOut, passes, timesOut}, true, true},
		"a host that was busy":      {[]outcome{timesOut, passes, passes}, false, true},
		"a host that is still busy": {[]outcome{timesOut, crawls, crawls}, false, true},
		"a test that always fails":  {[]outcome{timesOut, timesOut}, false, false},
	} {
		done := 0
		isKilled, err := isKilledBy(func(id int, expected time.Duration) (outcome, error) {
			require.Equal(t, []int{7, 0, 7}[done], id, name)
			if done == 2 {
				require.Equal(t, c.runs[1].took, expected, name)
			}
			done++
			return c.runs[done-1], nil
		}, 7, usual)
		require.Equal(t, c.killed, isKilled, name)
		require.Equal(t, c.judged, err == nil, name)
		require.Len(t, c.runs, done, name)
	}
}
