package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// A target is a package of guards.txt.
type target struct {
	dir    string
	suites []string // the packages whose tests run
	guards []string // each is "DIR/FILE FUNCTION"; without any, all functions are mutated
	actors []string // the guards that are marked with "!": their mutants are omissions
	tests  []string // names of tests and of their files; without any, all tests run

	onlyOmissions bool // every function is an actor
}

func parseGuards(text string) (targets []target, err error) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		if !strings.HasPrefix(line, " ") {
			targets = append(targets, target{dir: words[0], suites: words})
			continue
		}
		isKnown := words[0] == "tests" || path.Ext(words[0]) == ".go"
		if len(targets) == 0 || len(words) < 2 || !isKnown {
			return nil, fmt.Errorf("guards.txt has the line %q: below a package, write a file and its functions, or \"tests\" and their names", line)
		}
		last := &targets[len(targets)-1]
		if words[0] == "tests" {
			last.tests = append(last.tests, words[1:]...)
			continue
		}
		for _, function := range words[1:] {
			guard, isActor := strings.CutSuffix(path.Join(last.dir, words[0])+" "+function, "!")
			last.guards = append(last.guards, guard)
			if isActor {
				last.actors = append(last.actors, guard)
			}
		}
	}
	for _, t := range targets {
		if len(t.guards) == 0 {
			return nil, fmt.Errorf("guards.txt lists no function of %s", t.dir)
		}
	}
	return targets, nil
}

// mutates takes "DIR/FILE FUNCTION".
func (t target) mutates(function string) bool {
	return len(t.guards) == 0 || slices.Contains(t.guards, function)
}

// testPattern returns the regular expression for the target's tests, or an error if one does not exist.
func (t target) testPattern() (string, error) {
	if len(t.tests) == 0 {
		return "^(Test|Fuzz)", nil
	}
	byName := map[string][]string{} // of a test or a file
	for _, dir := range t.suites {
		files, _ := filepath.Glob(dir + "/*_test.go") // the pattern is valid
		for _, file := range files {
			functions, err := functionsIn(file)
			if err != nil {
				return "", err
			}
			for _, name := range functions {
				if strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz") {
					byName[name] = []string{name}
					byName[path.Base(file)] = append(byName[path.Base(file)], name)
				}
			}
		}
	}
	var tests []string
	for _, name := range t.tests {
		if len(byName[name]) == 0 {
			return "", fmt.Errorf("guards.txt names a test that %s does not have: %s", t.dir, name)
		}
		tests = append(tests, byName[name]...)
	}
	return "^(" + strings.Join(tests, "|") + ")$", nil
}

// functionsIn includes the methods.
func functionsIn(file string) (names []string, err error) {
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, declaration := range parsed.Decls {
		if function, isFunction := declaration.(*ast.FuncDecl); isFunction {
			names = append(names, function.Name.Name)
		}
	}
	return names, nil
}

// parseSurvivors returns the reason for each mutant. In the text, a paragraph is a reason on
// lines that begin with "# ", and then the names of the mutants that it explains.
func parseSurvivors(text string) (map[string]string, error) {
	reasons := map[string]string{}
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		reason := ""
		for line := range strings.Lines(paragraph) {
			line = strings.TrimSpace(line)
			comment, isComment := strings.CutPrefix(line, "# ")
			switch {
			case line == "":
			case isComment:
				reason = strings.TrimSpace(reason + " " + comment)
			case reason == "":
				return nil, fmt.Errorf("survivors.txt gives no reason for %s", line)
			default:
				reasons[line] = reason
			}
		}
	}
	return reasons, nil
}

// guardOf takes the name of a mutant, and returns "DIR/FILE FUNCTION".
func guardOf(mutant string) string {
	guard, _, _ := strings.Cut(mutant, ":")
	return guard
}

// checkLists refuses a guard without mutants, of which a run would prove nothing, and a reason without its mutant.
func (p *program) checkLists(reasons map[string]string) error {
	var problems []error
	for _, guard := range p.guards {
		if !slices.ContainsFunc(p.mutants, func(m mutant) bool { return guardOf(m.name) == guard }) {
			problems = append(problems, fmt.Errorf("guards.txt lists a function that does not exist, or has no mutant: %s", guard))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		exists := slices.ContainsFunc(p.mutants, func(m mutant) bool { return m.name == name })
		if slices.Contains(p.guards, guardOf(name)) && !exists {
			problems = append(problems, fmt.Errorf("survivors.txt has a mutant that no longer exists: %s", name))
		}
	}
	return errors.Join(problems...)
}
