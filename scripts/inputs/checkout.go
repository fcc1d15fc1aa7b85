package main

import (
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
)

const (
	module = "github.com/corebox-os/corebox/"
	// record lists the passes. Its text is no input, or adding a pass to it would void that pass.
	record = "docs/test-passes.txt"
)

var (
	// runner matches the files that only choose steps. Their effect is in the steps' commands.
	runner = regexp.MustCompile(`^scripts/(test$|race$|inputs/)`)
	// notBuilt matches the files that count only for a step that names them, or their package.
	// Any other file is part of the product.
	notBuilt = regexp.MustCompile(`\.go$|/testdata/|^(docs|\.github|\.ci)/|^(pkg/)?[^/]*\.md$|^\.golangci\.yml$|^scripts/mutate/`)
)

type file struct {
	text string // of a link, its target
	sum  string
}

func newFile(text string, mode fs.FileMode) file { return file{text, mode.String() + checksum(text)} }

func listFiles(args ...string) ([]string, error) {
	names, err := exec.Command("git", append([]string{"ls-files", "-z"}, args...)...).Output()
	if err != nil {
		return nil, fmt.Errorf("git ls-files: %w", err)
	}
	return strings.FieldsFunc(string(names), func(r rune) bool { return r == 0 }), nil
}

// untrackedFiles leaves out what git ignores, and the output of a run, which would void its own passes.
// It has all of rootfs, because that is embedded whether git ignores a file or not.
func untrackedFiles() ([]string, error) {
	outside, err := listFiles("--others", "--exclude-standard", "--exclude=/*.log", "--exclude=/nohup.out", "--exclude=/rootfs/")
	if err != nil {
		return nil, err
	}
	inside, err := listFiles("--others", "rootfs")
	return append(outside, inside...), err
}

// readCheckout returns the tracked and the untracked files, with the record emptied. Of their modes
// it keeps what git keeps.
func readCheckout() (map[string]file, error) {
	tracked, err := listFiles("--cached")
	if err != nil {
		return nil, err
	}
	untracked, err := untrackedFiles()
	if err != nil {
		return nil, err
	}
	files := map[string]file{}
	for _, name := range append(tracked, untracked...) {
		info, err := os.Lstat(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		switch {
		case info.Mode().IsRegular():
			text, err := os.ReadFile(name)
			if err != nil {
				return nil, err
			}
			files[name] = newFile(string(text), info.Mode()&0o100)
		case info.Mode().Type() == fs.ModeSymlink:
			target, err := os.Readlink(name)
			if err != nil {
				return nil, err
			}
			files[name] = newFile(target, fs.ModeSymlink)
		}
	}
	if _, exists := files[record]; exists { // the manual links to it
		files[record] = newFile("", 0)
	}
	return files, nil
}

// A checkout is the files, and what is known of them whatever the step.
type checkout struct {
	files   map[string]file
	in      map[string][]string // the files directly in a directory
	below   map[string][]string // and at any depth
	product inputs
	key     string // of the product

	// Many steps ask for the same.
	imported  map[string][]string
	declared  map[string][]declaration
	mentioned map[[2]string][]mention
}

func newCheckout(files map[string]file) *checkout {
	c := &checkout{files: files, in: map[string][]string{}, below: map[string][]string{}, product: inputs{}}
	c.imported, c.declared, c.mentioned = map[string][]string{}, map[string][]declaration{}, map[[2]string][]mention{}
	for name := range files {
		c.in[path.Dir(name)] = append(c.in[path.Dir(name)], name)
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			c.below[dir] = append(c.below[dir], name)
		}
	}
	for name := range files {
		isBuilt := !notBuilt.MatchString(name) && !runner.MatchString(name)
		if isBuilt || strings.HasPrefix(name, "rootfs/") {
			c.product[name] = c.files[name].sum
		}
		if path.Base(name) == "go.mod" { // the binary, and the modules that replace its dependencies
			c.addToProduct(path.Dir(name))
		}
	}
	c.addToProduct("scripts/image")
	c.addToProduct("scripts/initorder")
	c.key = c.product.key()
	return c
}

func (c *checkout) addToProduct(dir string) {
	for _, name := range c.in[dir] {
		if !isSource(name) || c.product[name] != "" {
			continue
		}
		c.product[name] = c.files[name].sum
		for _, imported := range c.imports(name) {
			c.addToProduct(imported)
		}
	}
}

// imports returns the directories of the repository that a Go file imports.
func (c *checkout) imports(name string) []string {
	dirs, known := c.imported[name]
	if known {
		return dirs
	}
	parsed, _ := parser.ParseFile(token.NewFileSet(), name, c.files[name].text, parser.ImportsOnly) // the compiler reports errors
	for _, spec := range parsed.Imports {
		if dir, isOurs := strings.CutPrefix(unquote(spec.Path.Value), module); isOurs {
			dirs = append(dirs, dir)
		}
	}
	c.imported[name] = dirs
	return dirs
}

func (c *checkout) declarations(name string) []declaration {
	if c.declared[name] == nil {
		c.declared[name] = parse(name, c.files[name].text)
	}
	return c.declared[name]
}

func isTest(name string) bool     { return strings.HasSuffix(name, "_test.go") }
func isSource(name string) bool   { return strings.HasSuffix(name, ".go") && !isTest(name) }
func isTestdata(name string) bool { return strings.Contains(name, "/testdata/") }
