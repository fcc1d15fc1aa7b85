package shell

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// declare runs export, readonly, local, declare and typeset. All operands are expanded
// before the first is assigned.
func (sh *Shell) declare(cm *syntax.DeclClause) {
	var list []*syntax.Assign
	for _, as := range cm.Args {
		expanded, err := sh.declared(as)
		if err != nil {
			sh.fatalf(cm.Pos(), "%v", err)
			return
		}
		list = append(list, expanded...)
	}
	for _, as := range cm.Assigns {
		if !sh.assignBefore(cm.Variant.Value, as, list) {
			return
		}
	}
	if sh.opts[xtrace] {
		sh.write(2, sh.tracePrefix()+sourceText(&syntax.DeclClause{Variant: cm.Variant, Args: list})+"\n")
	}
	sh.status = sh.checkOutput(cm.Variant.Value, sh.declareAll(cm.Pos(), cm.Variant.Value, list))
}

// assignBefore makes an assignment that precedes a declaration. Outside POSIX mode it
// persists only if export or readonly names the variable.
func (sh *Shell) assignBefore(command string, as *syntax.Assign, operands []*syntax.Assign) bool {
	named := slices.ContainsFunc(operands, func(operand *syntax.Assign) bool { return operand.Name.Value == as.Name.Value })
	temporary := !specialBuiltin(command) || !named && !sh.opts[posix]
	if temporary {
		outer := sh.vars
		sh.vars = &scope{parent: outer, kind: commandScope}
		defer func() { sh.vars = outer }()
	}
	return sh.assignAll([]*syntax.Assign{as}, temporary)
}

// declareBuiltin is a declaration that the parser could not see, as in `command export`.
func declareBuiltin(name string) func(*Shell, []string) int {
	return func(sh *Shell, args []string) int { return sh.declareAll(syntax.Pos{}, name, assignments(args)) }
}

func (sh *Shell) declareAll(pos syntax.Pos, command string, list []*syntax.Assign) int {
	flags := map[rune]bool{}
	for ; len(list) > 0 && list[0].Naked && strings.IndexAny(list[0].Name.Value, "-+") == 0; list = list[1:] {
		word := list[0].Name.Value
		if word == "-" && command == "local" && sh.calls > 0 {
			if sh.savedOptions == nil {
				sh.savedOptions = slices.Clone(sh.opts[:dotglob])
			}
			if len(list) == 1 {
				return 0
			}
		}
		for _, letter := range word[1:] {
			if !strings.ContainsRune("xraAnpfFgilu-", letter) {
				return sh.fail(command, fmt.Errorf("unsupported option -%c", letter))
			}
			flags[letter] = word[0] == '-'
		}
	}
	switch {
	case command == "export":
		flags['x'] = !flags['n']
		delete(flags, 'n')
	case command == "readonly":
		flags['r'] = true
	case command == "local" && sh.calls == 0:
		return sh.specialf(pos, "cannot declare a local variable outside of a function")
	}
	if _, said := flags['x']; (said || flags['r']) && flags['f'] && len(list) > 0 {
		return sh.markFunctions(command, list, flags)
	}
	if flags['p'] || flags['f'] || flags['F'] || len(list) == 0 {
		return sh.listDeclared(command, flags, list)
	}
	status := 0
	for _, as := range list {
		if err := sh.declareOne(command, as, flags); errors.As(err, new(expansionError)) {
			sh.fatalf(pos, "%v", err)
			return sh.status
		} else if err != nil {
			status = sh.specialf(pos, "%s: %v", command, err)
		}
	}
	return status
}

// declared expands an argument like "$x", which may hold options, names and assignments.
func (sh *Shell) declared(as *syntax.Assign) ([]*syntax.Assign, error) {
	if as.Name == nil {
		fields, err := sh.fields([]*syntax.Word{as.Value})
		return assignments(fields), err
	}
	if as.Value == nil {
		return []*syntax.Assign{as}, nil
	}
	value, err := sh.text(as.Value, inAssignment)
	expanded := *as
	expanded.Value = quotedWord(value)
	return []*syntax.Assign{&expanded}, err
}

func assignments(fields []string) []*syntax.Assign {
	var list []*syntax.Assign
	for _, field := range fields {
		name, value, ok := strings.Cut(field, "=")
		as := &syntax.Assign{Naked: !ok, Name: &syntax.Lit{Value: name}}
		if ok {
			as.Name.Value, as.Append = strings.CutSuffix(name, "+")
			as.Value = quotedWord(value)
			if name, subscript, err := parseReference(as.Name.Value); err == nil {
				as.Name.Value, as.Index = name, subscript
			}
		}
		list = append(list, as)
	}
	return list
}

func (sh *Shell) declareOne(command string, as *syntax.Assign, flags map[rune]bool) error {
	name := as.Name.Value
	if !syntax.ValidName(name) {
		return fmt.Errorf("cannot use %q as a variable's name", name)
	}
	into, v, conversion := sh.vars.owner(name), sh.vars.get(name), sh.vars.conversion(name)
	if v.ReadOnly && !as.Naked {
		return fmt.Errorf("cannot change %s: it is read-only", name)
	}
	if flags['g'] {
		into = sh.vars.innermost(globalScope)
		v = into.get(name)
	} else if sh.calls > 0 && command != "export" && command != "readonly" {
		into = sh.vars.innermost(functionScope)
		if _, here := into.vars[name]; !here && !v.ReadOnly && (into.kind == functionScope || !v.Local) {
			v, conversion = expand.Variable{Exported: v.Exported}, 0
		}
		v.Local = true
	}
	for _, letter := range "ilu" {
		if on, said := flags[letter]; on {
			conversion = letter
		} else if said && conversion == letter {
			conversion = 0
		}
	}
	switch {
	case flags['A'] && v.Kind == expand.Indexed, flags['a'] && v.Kind == expand.Associative:
		return fmt.Errorf("cannot convert %s to the other kind of array", name)
	case flags['A']:
		v.Kind = expand.Associative
	case flags['a'] && v.Kind != expand.Indexed:
		v.Kind, v.List = expand.Indexed, arrayOf(v).List
	}
	if !as.Naked {
		value, err := sh.assigned(unshared(v), as, conversion)
		if err != nil {
			return err
		}
		value.Local, value.Exported = v.Local, v.Exported || sh.opts[allexport]
		v = value
	}
	if flags['n'] && v.Kind == expand.String {
		if !syntax.ValidName(v.Str) {
			return fmt.Errorf("cannot refer to %q: it is not a variable's name", v.Str)
		}
		v.Kind = expand.NameRef
	}
	v.ReadOnly = v.ReadOnly || flags['r']
	if x, said := flags['x']; said {
		v.Exported = x
	}
	if name == "OPTIND" {
		sh.getopts = 0
	}
	into.set(name, v)
	into.setConversion(name, conversion)
	return nil
}

func (sh *Shell) listDeclared(command string, flags map[rune]bool, list []*syntax.Assign) int {
	status := 0
	if flags['f'] || flags['F'] {
		for _, as := range list {
			if body := sh.funcs[as.Name.Value]; body != nil && flags['F'] {
				sh.printf("%s\n", as.Name.Value)
			} else if body != nil {
				sh.printf("%s() %s\n", as.Name.Value, functionBody(body))
			} else {
				status = 1
			}
		}
		for _, name := range sortedKeys(sh.funcs) {
			if len(list) == 0 && flags['F'] {
				sh.printf("declare -f %s\n", name)
			} else if len(list) == 0 {
				sh.printf("%s() %s\n", name, functionBody(sh.funcs[name]))
			}
		}
		return status
	}
	names, vars := sh.vars.all()
	for _, name := range names {
		v := vars[name]
		if len(list) > 0 || !hasAll(sh.attributes(name, v), flags) || command == "local" && !v.Local {
			continue
		}
		sh.printVariable(command, name, v)
	}
	for _, as := range list {
		v := sh.vars.get(as.Name.Value)
		if !v.Declared() {
			sh.errorf(as.Pos(), "%s: cannot find %s", command, as.Name.Value)
			status = 1
			continue
		}
		sh.printVariable(command, as.Name.Value, v)
	}
	return status
}
