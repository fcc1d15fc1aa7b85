package sysctl

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
)

// A setting is a line of sysctl.d(5).
type setting struct {
	name, value string
	optional    bool // began with a dash: no complaint when it cannot be set
}

func parse(text string) []setting {
	var all []setting
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		line, optional := strings.CutPrefix(line, "-")
		name, value, ok := strings.Cut(line, "=")
		if ok {
			all = append(all, setting{strings.TrimSpace(name), strings.TrimSpace(value), optional})
		}
	}
	return all
}

func (t *tool) load(files []string, announce bool) error {
	return t.call.EachInput(files, func(name string, r io.Reader) error {
		if announce && !t.quiet {
			fmt.Fprintf(t.call.Out, "* Applying %s ...\n", name)
		}
		text, err := io.ReadAll(r)
		if err != nil {
			return err
		}
		for _, s := range parse(string(text)) {
			for _, name := range expand(s.name) {
				if err := t.set(name, s.value); err != nil && !s.optional {
					t.call.Warn(err)
				}
			}
		}
		return nil
	})
}

// expand finds what a pattern such as net.ipv4.conf.*.forwarding stands for.
func expand(name string) []string {
	if !strings.ContainsAny(name, "*?[") {
		return []string{name}
	}
	paths, err := filepath.Glob(path(name))
	if err != nil {
		return []string{name} // which the kernel will not know
	}
	for i := range paths {
		paths[i] = strings.TrimPrefix(paths[i], root+"/")
	}
	return paths
}
