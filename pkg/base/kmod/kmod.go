// Package kmod finds kernel modules by name or alias, with what they need, and loads and
// removes them. It reads what depmod wrote (the text files, modules.dep(5)) and the
// configuration of modprobe.d(5). modprobe, lsmod, insmod and rmmod use it.
package kmod

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// ErrNotFound is the error for a name that no module and no alias has.
var ErrNotFound = errors.New("no such module")

// Modules are those of one kernel.
type Modules struct {
	dir     string
	config  Config
	depends map[string]file
	builtin map[string]bool
}

// A file is a line of modules.dep.
type file struct {
	path  string   // below dir
	needs []string // names, in the order in which they must be loaded
}

// Open reads the index in dir, which is /lib/modules/RELEASE.
func Open(dir string, config Config) (*Modules, error) {
	m := &Modules{dir: dir, config: config, depends: map[string]file{}, builtin: map[string]bool{}}
	err := m.eachLine("modules.dep", func(line string) {
		path, needs, ok := strings.Cut(line, ":")
		if !ok {
			return
		}
		f := file{path: path}
		for need := range strings.FieldsSeq(needs) {
			f.needs = append([]string{nameOf(need)}, f.needs...) // the last one is needed first
		}
		m.depends[nameOf(path)] = f
	})
	if err != nil {
		return nil, err
	}
	err = m.eachLine("modules.builtin", func(line string) { m.builtin[nameOf(line)] = true })
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return m, nil
}

func (m *Modules) eachLine(name string, use func(string)) error {
	f, err := os.Open(filepath.Join(m.dir, name))
	if err != nil {
		return err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		use(lines.Text())
	}
	return lines.Err()
}

// nameOf turns kernel/fs/nls/nls_utf8.ko.xz into nls_utf8.
func nameOf(path string) string {
	name, _, _ := strings.Cut(filepath.Base(path), ".ko")
	return Normal(name)
}

// Normal writes a module's name as the kernel does: dashes and underscores are the same,
// except in the brackets of a pattern.
func Normal(name string) string {
	b, inBrackets := []byte(name), false
	for i, c := range b {
		switch {
		case c == '[' || c == ']':
			inBrackets = c == '['
		case c == '-' && !inBrackets:
			b[i] = '_'
		}
	}
	return string(b)
}

// Lookup returns the names of the modules that a name or an alias stands for. isAlias
// says that it was not a module's own name.
func (m *Modules) Lookup(name string) (modules []string, isAlias bool, err error) {
	name = Normal(name)
	for _, a := range m.config.aliases {
		if Match(a.pattern, name) {
			modules = append(modules, a.module)
		}
	}
	if len(modules) > 0 {
		return modules, true, nil
	}
	if _, ok := m.depends[name]; ok || m.config.install[name] != "" {
		return []string{name}, false, nil
	}
	index := "modules.alias"
	if strings.HasPrefix(name, "symbol:") {
		index = "modules.symbols"
	}
	err = m.eachLine(index, func(line string) {
		rest, ok := strings.CutPrefix(line, "alias ")
		if pattern, module, _ := strings.Cut(rest, " "); ok && Match(Normal(pattern), name) {
			modules = append(modules, Normal(module))
		}
	})
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, false, err
	case len(modules) > 0:
		return modules, true, nil
	case m.builtin[name]:
		return []string{name}, false, nil
	}
	if modules, err = m.builtinAlias(name); err != nil || len(modules) > 0 {
		return modules, true, err
	}
	return nil, false, fmt.Errorf("%w: %s", ErrNotFound, name)
}

// builtinAlias looks through modules.builtin.modinfo, which has "module.alias=pattern"
// between zero bytes.
func (m *Modules) builtinAlias(name string) ([]string, error) {
	info, err := os.ReadFile(filepath.Join(m.dir, "modules.builtin.modinfo"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var modules []string
	for entry := range strings.SplitSeq(string(info), "\x00") {
		module, pattern, ok := strings.Cut(entry, ".alias=")
		if ok && Match(Normal(pattern), name) {
			modules = append(modules, Normal(module))
		}
	}
	return modules, err
}
