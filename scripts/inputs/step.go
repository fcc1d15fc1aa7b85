package main

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	pathWord   = regexp.MustCompile(`[\w./-]+`)
	runsTests  = regexp.MustCompile(`\bgo test\b`)
	namedTests = regexp.MustCompile(`-run '\^\(?([\w|]+)\)?\$(/[^|']*)?'`)
)

// A step collects the inputs of one command.
type step struct {
	*checkout
	found   inputs
	visited map[string]bool
}

func (c *checkout) inputsOf(command string) inputs {
	s := step{c, inputs{"product": c.key, "command": command}, map[string]bool{}}
	words := pathWord.FindAllString(command, -1)
	if slices.Contains(words, "./...") {
		for name := range c.files {
			s.found[name] = c.files[name].sum
		}
		return s.found
	}
	var tests []string
	if match := namedTests.FindStringSubmatch(command); match != nil {
		tests = strings.Split(match[1], "|")
	}
	for _, word := range words {
		name := path.Clean(word)
		switch {
		case strings.HasSuffix(name, ".md"):
			s.found[name+" with its prose"] = c.files[name].sum
		case strings.HasPrefix(word, "./") && runsTests.MatchString(command):
			s.addTests(name, tests)
		case strings.Contains(word, "/"):
			s.addPath(name)
		}
	}
	return s.found
}

// repeats reports whether it was called with these words before.
func (s step) repeats(words ...string) bool {
	key := strings.Join(words, " ")
	before := s.visited[key]
	s.visited[key] = true
	return before
}

// addTests adds a package with the named tests, or with all of them.
func (s step) addTests(dir string, tests []string) {
	if s.repeats(append([]string{"tests", dir}, tests...)...) {
		return
	}
	s.addPath(dir)
	for _, name := range s.below[dir] {
		if isTestdata(name) {
			s.addFile(name)
		}
	}
	for _, name := range s.in[dir] {
		if isTest(name) {
			s.addImports(name) // all of them are initialized, whichever test runs
		}
	}
	for _, d := range reachable(s.declarationsIn(dir), tests) {
		sum := checksum(d.text)
		s.found[d.file+" "+strings.Join(d.names, ",")+" "+sum] = sum
		s.addMentioned(d.strings, dir)
	}
}

// addPath adds a file, a package without its tests, or a directory of data.
func (s step) addPath(name string) {
	if s.repeats("path", name) {
		return
	}
	if file, isFile := s.files[name]; isFile && !runner.MatchString(name) {
		s.addFile(name)
		if strings.HasPrefix(file.text, "#!") {
			s.addMentioned(file.text, workingDir(name))
		}
	}
	isCode := func(name string) bool { return strings.HasSuffix(name, ".go") }
	files := s.below[name]
	if !isTestdata(name+"/") && slices.ContainsFunc(files, isCode) {
		files = slices.DeleteFunc(slices.Clone(s.in[name]), isTest)
	}
	for _, file := range files {
		s.addFile(file)
	}
}

func (s step) addFile(name string) {
	if s.product[name] != "" || runner.MatchString(name) || s.repeats("file", name) {
		return
	}
	text, dir := s.files[name].text, workingDir(name)
	if strings.HasSuffix(name, ".md") && !isTestdata(name) {
		s.found[name] = "prose" // a step may need the page to exist
		if strings.Contains(text, "```") {
			s.found[name] = checksum(withoutProse(text))
		}
		return
	}
	s.found[name] = s.files[name].sum
	switch {
	case isSource(name):
		s.addImports(name)
		for _, d := range s.declarations(name) {
			s.addMentioned(d.strings, dir)
		}
	case strings.HasSuffix(name, ".sh"), strings.HasSuffix(name, ".txtar"):
		s.addMentioned(text, dir)
	}
}

func workingDir(file string) string {
	dir, _, _ := strings.Cut(path.Dir(file), "/testdata")
	return dir
}

func (s step) addImports(name string) {
	for _, dir := range s.imports(name) {
		s.addPath(dir)
	}
}

func (s step) addMentioned(text, dir string) {
	for _, m := range s.mentions(text, dir) {
		switch m.kind {
		case aPath:
			s.addPath(m.name)
		case aPossibleFile:
			s.addFile(m.name)
		case aTestedPackage:
			s.addTests(m.name, nil)
		case aTarget:
			if !s.repeats("make", m.name) {
				s.addMentioned(s.recipe(m.name), ".")
			}
		}
	}
}

// withoutProse returns a page's code blocks, and the headings by which tests find them.
func withoutProse(page string) string {
	var kept strings.Builder
	inBlock := false
	for line := range strings.Lines(page) {
		isFence := strings.Contains(line, "```")
		if inBlock || isFence || strings.HasPrefix(line, "#") {
			kept.WriteString(line)
		}
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			inBlock = !inBlock
		}
	}
	return kept.String()
}
