package shell

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// appendPaths appends the paths that a field matches, or else the field (POSIX, 2.6.6).
func (sh *Shell) appendPaths(fields []string, field []piece) ([]string, error) {
	special := func(p piece) bool {
		return p.kind != quotedPiece && p.text != "" && strings.ContainsAny(p.text, "*?](")
	}
	if !sh.opts[noglob] && slices.ContainsFunc(field, special) {
		source := patternSource(field)
		if _, plain := compilePattern(source).plain(); !plain {
			paths := sh.glob("", strings.Split(source, "/"))
			if len(paths) == 0 && sh.opts[failglob] {
				return nil, fmt.Errorf("no file matches %s", joined(field))
			}
			if slices.Sort(paths); len(paths) > 0 || sh.opts[nullglob] {
				return append(fields, slices.Compact(paths)...), nil
			}
		}
	}
	return append(fields, joined(field)), nil
}

// glob lists what the components of a pattern match below dir, which is empty or ends in a
// slash. A directory that cannot be read holds no matches.
func (sh *Shell) glob(dir string, components []string) []string {
	source, rest := components[0], components[1:]
	descend := func(name string) []string {
		if len(rest) == 0 {
			return []string{dir + name}
		}
		return sh.glob(dir+name+"/", rest)
	}
	if name, plain := compilePattern(source).plain(); plain {
		if _, err := os.Lstat(sh.path(dir + name)); err != nil && len(rest) == 0 {
			return nil
		}
		return descend(name)
	}
	entries, _ := os.ReadDir(sh.path(dir + "."))
	var paths []string
	recursive := source == "**" && sh.opts[globstar]
	if recursive && len(rest) > 0 {
		paths = sh.glob(dir, rest)
	}
	p := compilePattern(folded(source, sh.opts[nocaseglob]))
	for _, entry := range entries {
		name := entry.Name()
		if name[0] == '.' && !sh.opts[dotglob] && !p.beginsWithDot() {
			continue
		}
		if recursive && entry.IsDir() {
			paths = append(paths, sh.glob(dir+name+"/", components)...)
		}
		if (!recursive || len(rest) == 0) && p.matches(folded(name, sh.opts[nocaseglob])) {
			paths = append(paths, descend(name)...)
		}
	}
	return paths
}

func folded(s string, fold bool) string {
	if fold {
		return strings.ToLower(s)
	}
	return s
}
