// Command inputs tells scripts/test what its steps depend on. It reads a line "NAME COMMAND" for
// each step, and prints it behind a key: a checksum of that line and of the step's inputs, which
// is the same in every clone that has them. With -v it prints the inputs instead.
//
// Every step depends on the product. The command, with its comment, names the rest:
//
//	./...                     every file, but not the text of the record of passes
//	./DIR                     a package, what it imports, and the paths in its strings
//	go test ./DIR             also the package's tests and testdata
//	go test -run '^(A|B)$'    of the test files, only the declarations that A and B can reach
//	docs/PAGE.md              the page's prose; of a page that code names, only headings and code blocks count
//
// It compiles nothing and ignores build tags, so it errs toward too many inputs.
// Run it in the repository's root. See docs/adr/0138-recorded-passes.md.
package main

import (
	"bufio"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
)

func main() {
	verbose := flag.Bool("v", false, "print each step's inputs, except the product's files")
	untracked := flag.Bool("untracked", false, "only print the product's files that git does not track")
	flag.Parse()
	if err := run(*verbose, *untracked); err != nil {
		fmt.Fprintln(os.Stderr, "inputs:", err)
		os.Exit(1)
	}
}

func run(verbose, untracked bool) error {
	files, err := readCheckout()
	if err != nil {
		return fmt.Errorf("cannot read the checkout: %w", err)
	}
	c := newCheckout(files)
	if untracked {
		return printUntracked(c.product)
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		name, command, _ := strings.Cut(lines.Text(), " ")
		found := c.inputsOf(command)
		if !verbose {
			fmt.Println(found.key(), lines.Text())
			continue
		}
		for _, input := range slices.Sorted(maps.Keys(found)) {
			fmt.Println(name, input)
		}
	}
	return lines.Err()
}

func printUntracked(product inputs) error {
	names, err := untrackedFiles()
	if err != nil {
		return err
	}
	for _, name := range names {
		if product[name] != "" {
			fmt.Println(name)
		}
	}
	return nil
}

// inputs has the checksum of each input, by its name.
type inputs map[string]string

func (in inputs) key() string {
	return checksum(fmt.Sprint(runtime.GOARCH, in)) // fmt sorts a map
}

func checksum(text string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text)))
}
