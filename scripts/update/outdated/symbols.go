package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
)

const (
	scannedBinary = "build/scanned"
	symbolsFile   = "build/scanned.json"
)

// listSymbols writes the modules and the functions that are linked into the binary to symbolsFile, which
// govulncheck scans in place of the binary. A scan of the source would take over 5 GB of memory.
func (c check) listSymbols(govulncheck string) error {
	args := []string{"build", "-ldflags=-w", "-o", scannedBinary} // go links it again only if the code has changed
	if c.tags != "" {
		args = append(args, "-tags", c.tags)
	}
	build := exec.Command("go", append(args, ".")...)
	build.Dir = c.dir
	// An inlined function that needs no instruction leaves no trace. The Makefile's flags come later, and so still apply.
	build.Env = append(build.Environ(), "GOFLAGS=-gcflags=all=-l "+os.Getenv("GOFLAGS"))
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot build the binary to scan: %w\n%s", err, output)
	}
	extract := exec.Command(govulncheck, "-mode", "extract", scannedBinary)
	extract.Dir, extract.Stderr = c.dir, os.Stderr
	symbols, err := extract.Output()
	if err != nil {
		return fmt.Errorf("cannot list the symbols of %s: %w", scannedBinary, err)
	}
	// The binary has a generic function as Index[go.shape.int], which govulncheck would not find in the database.
	typeArguments := regexp.MustCompile(`("name":"[^"\[]*)\[(?:[^"\\]|\\.)*\]`)
	return os.WriteFile(filepath.Join(c.dir, symbolsFile), typeArguments.ReplaceAll(symbols, []byte("$1")), 0o666)
}
