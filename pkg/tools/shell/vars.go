package shell

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// A scope holds variables. They stand in a chain: the global ones last, before them
// those of each function being called, of "x=1 command", and of subshells, which write
// to their own scope and never beyond.
type scope struct {
	parent *scope
	kind   scopeKind
	vars   map[string]expand.Variable // one that is not declared hides an outer one

	conversions map[string]rune // the letter of declare -i, -l or -u; 0 hides an outer one
	unshared    map[string]bool // the arrays whose elements nothing else has
}

type scopeKind uint8

const (
	globalScope scopeKind = iota
	functionScope
	commandScope // the assignments before a command
	subshellScope
)

func newVars(env []string) *scope {
	s := &scope{vars: make(map[string]expand.Variable, len(env)+8)}
	for _, pair := range env {
		name, value, ok := strings.Cut(pair, "=")
		if ok && name != "_" && syntax.ValidName(name) {
			s.vars[name] = expand.Variable{Set: true, Exported: true, Kind: expand.String, Str: value}
		}
	}
	delete(s.vars, "IFS") // never from outside (POSIX, 2.5.3)
	for name, value := range map[string]string{"IFS": " \t\n", "OPTIND": "1", "PS4": "+ "} {
		if _, ok := s.vars[name]; !ok {
			s.vars[name] = expand.Variable{Set: true, Kind: expand.String, Str: value}
		}
	}
	return s
}

func (s *scope) get(name string) expand.Variable {
	for ; s != nil; s = s.parent {
		if v, ok := s.vars[name]; ok {
			return v
		}
	}
	return expand.Variable{}
}

// clone returns a copy of the chain that no later assignment changes.
func (s *scope) clone() *scope {
	if s == nil {
		return nil
	}
	clear(s.unshared)
	return &scope{parent: s.parent.clone(), kind: s.kind, vars: maps.Clone(s.vars), conversions: maps.Clone(s.conversions)}
}

// owner is the scope that an assignment to name changes.
func (s *scope) owner(name string) *scope {
	for {
		if _, ok := s.vars[name]; ok || s.kind == globalScope || s.kind == subshellScope {
			return s
		}
		s = s.parent
	}
}

// innermost returns the nearest scope of a kind that this shell may write to.
func (s *scope) innermost(kind scopeKind) *scope {
	for s.kind != kind && s.kind != globalScope && s.kind != subshellScope {
		s = s.parent
	}
	return s
}

func (s *scope) conversion(name string) rune {
	for ; s != nil; s = s.parent {
		if letter, ok := s.conversions[name]; ok {
			return letter
		}
	}
	return 0
}

func (s *scope) setConversion(name string, letter rune) {
	if s.conversion(name) == letter {
		return
	}
	if s.conversions == nil {
		s.conversions = map[string]rune{}
	}
	s.conversions[name] = letter
}

func (s *scope) set(name string, v expand.Variable) {
	if s.vars == nil {
		s.vars = map[string]expand.Variable{}
	}
	s.vars[name] = v
	delete(s.unshared, name)
}

// all returns the variables that can be seen, sorted by name.
func (s *scope) all() ([]string, map[string]expand.Variable) {
	seen := map[string]expand.Variable{}
	for ; s != nil; s = s.parent {
		for name, v := range s.vars {
			if _, ok := seen[name]; !ok {
				seen[name] = v
			}
		}
	}
	var names []string
	for name, v := range seen {
		if v.Declared() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, seen
}

// exported returns the environment of a program.
func (s *scope) exported() []string {
	names, vars := s.all()
	env := make([]string, 0, len(names))
	for _, name := range names {
		if v := vars[name]; v.Exported && v.Set && v.Kind == expand.String {
			env = append(env, name+"="+v.Str)
		}
	}
	return env
}

// environ is how expansions see a shell's variables and special parameters.
type environ struct{ *Shell }

func (e environ) Get(name string) expand.Variable {
	if len(name) == 1 && name[0] >= '1' && name[0] <= '9' && int(name[0]-'1') < len(e.params) {
		return stringVariable(e.params[name[0]-'1'])
	}
	if v := e.vars.get(name); v.Declared() {
		return v
	}
	switch name {
	case "#":
		return stringVariable(strconv.Itoa(len(e.params)))
	case "@", "*":
		return expand.Variable{Set: true, Kind: expand.Indexed, List: slices.Concat([]string{}, e.params)}
	case "?":
		return stringVariable(strconv.Itoa(e.status))
	case "-":
		if e.shared.Prompts {
			return stringVariable(e.opts.String() + "i")
		}
		return stringVariable(e.opts.String())
	case "$":
		return stringVariable(strconv.Itoa(e.shared.pid))
	case "!":
		if pid := e.jobs.pid; pid != 0 {
			return stringVariable(strconv.Itoa(pid))
		}
	case "0":
		return stringVariable(e.name)
	case "LINENO":
		return stringVariable(strconv.Itoa(int(e.line)))
	case "PPID":
		return stringVariable(strconv.Itoa(os.Getppid()))
	case "RANDOM":
		return stringVariable(strconv.Itoa(rand.IntN(1 << 15)))
	case "SECONDS":
		return stringVariable(strconv.Itoa(e.seconds + int(time.Since(e.secondsSince).Seconds())))
	case "EPOCHSECONDS":
		return stringVariable(strconv.FormatInt(time.Now().Unix(), 10))
	case "UID", "EUID":
		return stringVariable(strconv.Itoa(os.Geteuid()))
	}
	if n, err := strconv.Atoi(name); err == nil && n > 0 && n <= len(e.params) {
		return stringVariable(e.params[n-1])
	}
	return e.bashVariable(name)
}

func (e environ) Each(f func(string, expand.Variable) bool) {
	names, vars := e.vars.all()
	for _, name := range names {
		if !f(name, vars[name]) {
			return
		}
	}
}

func (e environ) Set(name string, v expand.Variable) error {
	return e.setVar(e.vars.owner(name), name, v)
}

// setVar writes a variable into a scope, and keeps the shell's own settings in step.
func (sh *Shell) setVar(s *scope, name string, v expand.Variable) error {
	old := sh.vars.get(name)
	if v.Kind == expand.KeepValue {
		v.Set, v.Kind, v.Str, v.List, v.Map, v.Indexes = old.Set, old.Kind, old.Str, old.List, old.Map, old.Indexes
	} else if old.ReadOnly {
		return fmt.Errorf("cannot change %s: it is read-only", name)
	}
	switch name {
	case "SECONDS":
		sh.seconds, _ = strconv.Atoi(v.Str)
		sh.secondsSince = time.Now()
		return nil
	case "RANDOM", "_":
		return nil
	}
	v.Local = old.Local
	v.Exported = v.Exported || sh.opts[allexport]
	s.set(name, v)
	if name == "OPTIND" {
		sh.getopts = 0
	}
	return nil
}

// value returns a variable as a string.
func (sh *Shell) value(name string) string {
	_, v := environ{sh}.Get(name).Resolve(environ{sh})
	return v.String()
}

// setString assigns a string to name or name[subscript].
func (sh *Shell) setString(reference, value string) error {
	name, subscript, err := parseReference(reference)
	if err != nil {
		return err
	}
	return sh.setElement(name, subscript, value)
}

func (sh *Shell) setElement(name string, subscript syntax.ArithmExpr, value string) error {
	if !syntax.ValidName(name) {
		return fmt.Errorf("cannot use %q as a variable's name", name)
	}
	old := sh.vars.get(name)
	isString := old.Kind == expand.String || old.Kind == expand.Unknown
	if isString && subscript == nil && sh.vars.conversion(name) == 0 { // as each round of a loop has it
		v := stringVariable(value)
		v.Exported = old.Exported
		return sh.setVar(sh.vars.owner(name), name, v)
	}
	return sh.assign(&syntax.Assign{Name: &syntax.Lit{Value: name}, Index: subscript, Value: quotedWord(value)}, false)
}

func (sh *Shell) unset(name string) error {
	v := sh.vars.get(name)
	if v.ReadOnly {
		return fmt.Errorf("cannot unset %s: it is read-only", name)
	}
	if v.Declared() {
		sh.vars.owner(name).set(name, expand.Variable{})
		sh.vars.owner(name).setConversion(name, 0)
	}
	return nil
}

// Defaults sets variables that have no value yet.
func (sh *Shell) Defaults(values map[string]string) {
	for name, value := range values {
		if !sh.vars.get(name).Set {
			sh.vars.set(name, stringVariable(value))
		}
	}
}
