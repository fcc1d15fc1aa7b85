package main

import (
	"path"
	"regexp"
	"strings"
)

var runsMake = regexp.MustCompile(`\bmake .*`)

type kind int

const (
	aPath kind = iota
	aPossibleFile
	aTestedPackage
	aTarget // of make
)

type mention struct {
	kind kind
	name string
}

// mentions returns whatever a script, or the strings of Go code, may read, build or run from dir.
func (c *checkout) mentions(text, dir string) []mention {
	found, known := c.mentioned[[2]string{text, dir}]
	if known {
		return found
	}
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "# ") {
			continue
		}
		for _, word := range pathWord.FindAllString(line, -1) {
			k := aPath
			if strings.HasPrefix(word, ".") && runsTests.MatchString(line) {
				k = aTestedPackage
			}
			found = append(found, c.resolve(word, dir, k)...)
		}
		for _, target := range pathWord.FindAllString(runsMake.FindString(line), -1) {
			found = append(found, mention{aTarget, target})
		}
	}
	c.mentioned[[2]string{text, dir}] = found
	return found
}

// resolve returns the files and directories that a word may mean: from dir, or from the root after
// any prefix. It may also be the start of their names.
func (c *checkout) resolve(word, dir string, k kind) (found []mention) {
	candidates := []string{path.Join(dir, word)}
	for rest, more := word, true; more; _, rest, more = strings.Cut(rest, "/") {
		candidates = append(candidates, path.Clean(rest))
	}
	for _, name := range candidates {
		_, isFile := c.files[name]
		if isFile || c.below[name] != nil {
			found = append(found, mention{k, name})
			continue
		}
		for _, file := range c.below[path.Dir(name)] {
			if strings.Contains(word, "/") && strings.HasPrefix(file, name) && !isTest(file) {
				found = append(found, mention{aPossibleFile, file})
			}
		}
	}
	return found
}

// recipe returns the commands of a target of the Makefile, except those that run tests: a test
// names such a target only in a message.
func (c *checkout) recipe(target string) string {
	var commands strings.Builder
	inRule := false
	for line := range strings.Lines(c.files["Makefile"].text) {
		if !strings.HasPrefix(line, "\t") {
			inRule = strings.HasPrefix(line, target+":")
		} else if inRule && !runsTests.MatchString(line) {
			commands.WriteString(line)
		}
	}
	return commands.String()
}
