// Command optioncount measures how many calls of our standard tools in a collection of shell scripts use
// only options that we have. It runs no script, and asks a tool for nothing but its help.
//
//	go run ./scripts/internal/optioncount build/corebox DIR
//
// docs/shell.md has the method and the result.
package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// uncounted are the builtins of the shell, and the clients that have suites of their own.
const uncounted = "[ echo false kill printf pwd test true box docker etcd etcdctl etcdutl init runc"

type tally struct {
	tools map[string]*tool // nil for a command that we do not ship or count

	scripts, unparsed           int
	calls, withOptions, lacking int
	missing                     map[string]int // calls by tool and option
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		_, _ = fmt.Fprintln(os.Stderr, "optioncount:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return fmt.Errorf("expected the binary and a directory of scripts")
	}
	t := tally{tools: map[string]*tool{}, missing: map[string]int{}}
	if err := t.readTools(args[0]); err != nil {
		return err
	}
	err := filepath.WalkDir(args[1], func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		t.count(text)
		return err
	})
	if err != nil {
		return err
	}
	byCount := func(a, b string) int { return cmp.Or(t.missing[b]-t.missing[a], strings.Compare(a, b)) }
	for _, use := range slices.SortedFunc(maps.Keys(t.missing), byCount) {
		fmt.Printf("%5d %s\n", t.missing[use], use)
	}
	share := func(all int) float64 { return 100 * float64(all-t.lacking) / float64(all) }
	fmt.Printf("%d scripts, and %d files that do not parse\n", t.scripts, t.unparsed)
	fmt.Printf("%d calls, %.2f%% covered; %d have options, %.2f%% covered\n", t.calls, share(t.calls), t.withOptions, share(t.withOptions))
	return nil
}

func (t *tally) readTools(binary string) error {
	dir, err := os.MkdirTemp("", "optioncount")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if out, err := exec.Command(binary, "--install", dir).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot list the tools: %w: %s", err, out)
	}
	links, err := os.ReadDir(dir)
	for _, link := range links {
		if slices.Contains(strings.Fields(uncounted), link.Name()) {
			continue
		}
		help, err := exec.Command(filepath.Join(dir, link.Name()), "--help").Output()
		if err != nil {
			return fmt.Errorf("cannot read the help of %s: %w", link.Name(), err)
		}
		t.tools[link.Name()] = parseHelp(link.Name(), string(help))
	}
	return err
}

func (t *tally) count(script []byte) {
	file, err := syntax.NewParser().Parse(bytes.NewReader(script), "")
	if err != nil {
		t.unparsed++
		return
	}
	t.scripts++
	syntax.Walk(file, func(node syntax.Node) bool {
		if call, ok := node.(*syntax.CallExpr); ok {
			var words []string
			for _, word := range call.Args {
				words = append(words, spell(word.Parts))
			}
			t.countCall(words)
		}
		return true
	})
}

// countCall also counts the command that a tool such as sudo runs.
func (t *tally) countCall(words []string) {
	for len(words) > 0 && (words[0] == "exec" || words[0] == "command" || strings.Contains(words[0], "=")) {
		words = words[1:]
	}
	if len(words) == 0 || t.tools[filepath.Base(words[0])] == nil {
		return
	}
	called := t.tools[filepath.Base(words[0])]
	used, inner := called.options(words[1:])
	t.calls++
	if len(used) > 0 {
		t.withOptions++
	}
	lacking := slices.DeleteFunc(used, called.has)
	if len(lacking) > 0 {
		t.lacking++
	}
	for _, option := range lacking {
		t.missing[called.name+" "+option]++
	}
	t.countCall(inner)
}

// spell returns the text of a word, with $ for each expansion.
func spell(parts []syntax.WordPart) (text string) {
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.Lit:
			text += part.Value
		case *syntax.SglQuoted:
			text += part.Value
		case *syntax.DblQuoted:
			text += spell(part.Parts)
		default:
			text += "$"
		}
	}
	return text
}
