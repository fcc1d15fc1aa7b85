package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

// This file decides whether a program gets the table of itabs. A patch release of Go must build without a commit, and a
// table that does not fit its runtime would break type assertions, so any runtime that we have not tested goes without.

// testedRuntimes has the first release of Go with each result of hashRuntime. To add one, read the changes of those
// files, and run `go test -tags full ./scripts/initorder` with it.
var testedRuntimes = map[string]string{
	"69d8d784a6f75d79f6d7e236909195b03d1b40fc7c6c074ce194348565bcc170": "go1.27.5",
}

// fillIfTested takes Go's directory src. It tells notes if it leaves the program as it is.
func fillIfTested(program string, source fs.FS, notes io.Writer) error {
	hash, err := hashRuntime(source)
	if err != nil {
		return fmt.Errorf("cannot read Go's source: %w", err)
	}
	if testedRuntimes[hash] != "" {
		return fillItabTable(program)
	}
	const format = "initorder: %s has no table of itabs, so its tools start a little later: scripts/initorder/runtimes.go lacks this runtime of Go (%s)\n"
	_, err = fmt.Fprintf(notes, format, program, hash)
	return err
}

// hashRuntime hashes the files that define or use the structures which itabs.go reads and writes. It finds them by
// their content, so that it also notices a new user.
func hashRuntime(source fs.FS) (string, error) {
	isRelevant := regexp.MustCompile(`itabTable|itaboffset|itabsize|type (ITab|InterfaceType|Type) struct`)
	hash := sha256.New()
	for _, pattern := range []string{"internal/abi/*.go", "runtime/*.go"} {
		names, _ := fs.Glob(source, pattern) // the pattern is valid
		for _, name := range names {
			text, err := fs.ReadFile(source, name)
			if err != nil {
				return "", err
			}
			if !strings.HasSuffix(name, "_test.go") && isRelevant.Match(text) {
				_, _ = fmt.Fprintf(hash, "%s %x\n", name, sha256.Sum256(text)) // a hash never fails
			}
		}
	}
	return fmt.Sprintf("%x", hash.Sum(nil)), nil
}

// goSource returns the directory src of the toolchain that builds this module.
func goSource() (fs.FS, error) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, fmt.Errorf("cannot find Go's source: %w", err)
	}
	return os.DirFS(strings.TrimSpace(string(root)) + "/src"), nil
}
