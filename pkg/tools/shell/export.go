package shell

import (
	"fmt"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// A function travels in the environment as bash has it: BASH_FUNC_name%%=() { body }.
const functionPrefix, functionSuffix = "BASH_FUNC_", "%%"

// markFunctions is `export -f`, `export -nf` and `readonly -f`.
func (sh *Shell) markFunctions(command string, list []*syntax.Assign, flags map[rune]bool) (status int) {
	for _, as := range list {
		f := sh.funcs[as.Name.Value]
		if f == nil {
			status = min(1, sh.fail(command, fmt.Errorf("%s is not a function", as.Name.Value)))
			continue
		}
		marked := *f // subshells share the old one
		if exports, said := flags['x']; said {
			marked.isExported = exports
		}
		marked.isReadOnly = f.isReadOnly || flags['r']
		sh.funcs[as.Name.Value] = &marked
	}
	return status
}

// environment returns that of a program.
func (sh *Shell) environment() []string {
	env := sh.vars.exported()
	for name, f := range sh.funcs {
		if !f.isExported {
			continue
		}
		body := strings.TrimSpace(functionBody(f))
		if !strings.HasPrefix(body, "{") {
			body = "{ " + body + "\n}"
		}
		env = append(env, functionPrefix+name+functionSuffix+"=() "+body)
	}
	return env
}

// importFunctions defines the functions of an environment. It runs nothing, and passes over a
// value that is more than one definition.
func (sh *Shell) importFunctions(env []string) {
	for _, variable := range env {
		rest, isFunction := strings.CutPrefix(variable, functionPrefix)
		if !isFunction {
			continue
		}
		name, definition, _ := strings.Cut(rest, functionSuffix+"=")
		// sudo knows a function by this start, so no other spelling may count.
		if !strings.HasPrefix(definition, "() {") {
			continue
		}
		file, err := syntax.NewParser().Parse(strings.NewReader(parsable("f"+definition, true)), "")
		if err != nil || len(file.Stmts) != 1 || strings.Contains(name, "/") {
			continue
		}
		if declared, ok := file.Stmts[0].Cmd.(*syntax.FuncDecl); ok {
			sh.funcs[name] = &function{body: declared.Body, source: "environment", isExported: true}
		}
	}
}
