package kmod

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// A Step is one thing to do on the way to a loaded module.
type Step struct {
	Name       string
	Path       string // of the file; "" when the kernel has the module built in
	Parameters string
	Install    string // a command for the shell that stands for loading, or ""
	Asked      bool   // it is what the plan is for, not what that needs
	Optional   bool   // what comes later does not need it
}

// String is the step as modprobe -n -v prints it.
func (s Step) String() string {
	switch {
	case s.Install != "":
		return "install " + s.Install + " " + s.Parameters
	case s.Path == "":
		return "builtin " + s.Name
	}
	return "insmod " + s.Path + " " + s.Parameters
}

// A Choice changes what Plan does.
type Choice struct {
	Blacklist     bool // leave out what is blacklisted also when it is asked for by its own name
	IgnoreInstall bool // load the module itself, whatever command is configured for it
}

// Plan returns the steps that load what name stands for, in order. None is no error: it
// is blacklisted.
func (m *Modules) Plan(name string, choice Choice) ([]Step, error) {
	modules, isAlias, err := m.Lookup(name)
	if err != nil {
		return nil, err
	}
	softDepends, err := m.softDepends()
	if err != nil {
		return nil, err
	}
	p := planner{Modules: m, soft: softDepends, planned: map[string]bool{}}
	for _, module := range modules {
		if m.config.notByAlias[module] && (isAlias || choice.Blacklist) {
			continue
		}
		if err := p.add(module, choice.IgnoreInstall, false); err != nil {
			return nil, err
		}
	}
	for i, step := range p.steps {
		p.steps[i].Asked = slices.Contains(modules, step.Name)
	}
	return p.steps, nil
}

// softDepends joins the configuration with what modules say themselves. Of several lines
// for a module the first counts, as everywhere: the kernel asks for the rest by itself.
func (m *Modules) softDepends() (map[string]softDepends, error) {
	all := maps.Clone(m.config.softDepends)
	err := m.eachLine("modules.softdep", func(line string) {
		if f := strings.Fields(line); len(f) > 2 && f[0] == "softdep" {
			addFirst(all, f)
		}
	})
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	}
	return all, err
}

type planner struct {
	*Modules
	soft    map[string]softDepends
	planned map[string]bool
	steps   []Step
}

// add plans a module with all that it needs before it.
func (p *planner) add(name string, ignoreInstall, optional bool) error {
	if p.planned[name] {
		return nil
	}
	p.planned[name] = true
	step := Step{Name: name, Parameters: strings.Join(p.config.options[name], " "), Optional: optional}
	if command := p.config.install[name]; command != "" && !ignoreInstall {
		step.Install = command
		p.steps = append(p.steps, step)
		return nil
	}
	f, ok := p.depends[name]
	switch {
	case ok:
		step.Path = filepath.Join(p.dir, f.path)
	case !p.builtin[name]:
		return fmt.Errorf("%w: %s", ErrNotFound, name)
	}
	for _, need := range f.needs {
		if err := p.add(need, false, optional); err != nil {
			return err
		}
	}
	p.addOptional(p.soft[name].before)
	p.steps = append(p.steps, step)
	p.addOptional(p.soft[name].after)
	return nil
}

func (p *planner) addOptional(aliases []string) {
	for _, alias := range aliases {
		modules, _, err := p.Lookup(alias)
		if err != nil {
			continue // it is only better with them
		}
		for _, module := range modules {
			if err := p.add(module, false, true); err != nil {
				delete(p.planned, module)
			}
		}
	}
}
