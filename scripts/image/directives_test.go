package main

import (
	"flag"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/image/root"
)

var rewriteDirectives = flag.Bool("rewrite-directives", false, "write "+directivesFile+" from the image's systemd")

const (
	directivesFile   = "pkg/node/internal/systemdconf/directives.txt"
	directivesHeader = `# The keys that the image's systemd reads: a program and some sections, then the keys that those have.
# Written by: go test ./scripts/image -run TestSystem/directives -rewrite-directives
`
)

// testDirectives holds that the config check knows every key that the image's systemd reads.
// Otherwise it would warn of one that works.
func testDirectives(t *testing.T, tree *root.Tree) {
	want := directivesHeader
	for _, p := range []struct{ program, file string }{
		{"systemd", "/libsystemd-core-"},
		{"systemd-journald", "usr/lib/systemd/systemd-journald"},
		{"systemd-networkd", "usr/lib/systemd/systemd-networkd"},
		{"systemd-timesyncd", "usr/lib/systemd/systemd-timesyncd"},
		{"systemd-udevd", "usr/bin/udevadm"},
	} {
		names := tree.Names()
		i := slices.IndexFunc(names, func(name string) bool { return strings.Contains(name, p.file) })
		if i < 0 {
			t.Fatalf("the image has no %s", p.file)
		}
		f, _ := tree.Get(names[i])
		binary, err := os.ReadFile(f.From)
		if err != nil {
			t.Fatal(err)
		}
		want += formatDirectives(p.program, sectionsByKey(binary))
	}
	if *rewriteDirectives {
		if err := os.WriteFile(directivesFile, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(directivesFile)
	if err != nil {
		t.Fatal(err)
	}
	listed := directivesIn(string(got))
	for directive := range directivesIn(want) {
		if !listed[directive] {
			t.Errorf("%s lacks %s; run this test with -rewrite-directives", directivesFile, directive)
		}
	}
}

// sectionsByKey finds the strings SECTION.KEY of a parser's table. The linker stores a string only
// once if it is the end of another, as PIE.Parent is of FlowQueuePIE.Parent.
func sectionsByKey(binary []byte) map[string][]string {
	directive := regexp.MustCompile(`^[A-Z][A-Za-z0-9-]+\.[A-Z][A-Za-z0-9]+$`)
	var found []string
	sections := map[string]bool{"PIE": true}
	for text := range strings.SplitSeq(string(binary), "\x00") {
		if directive.MatchString(text) {
			section, _, _ := strings.Cut(text, ".")
			found, sections[section] = append(found, text), true
		}
	}
	byKey := map[string][]string{}
	for _, text := range found {
		whole, key, _ := strings.Cut(text, ".")
		for section := range sections {
			if strings.HasSuffix(whole, section) && !slices.Contains(byKey[key], section) {
				byKey[key] = append(byKey[key], section)
			}
		}
	}
	return byKey
}

func formatDirectives(program string, byKey map[string][]string) string {
	groups := map[string][]string{}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		sections := strings.Join(slices.Sorted(slices.Values(byKey[key])), " ")
		groups[sections] = append(groups[sections], key)
	}
	var text strings.Builder
	text.WriteString("\n")
	for _, sections := range slices.Sorted(maps.Keys(groups)) {
		text.WriteString(program + " " + sections + "\n")
		for keys := range slices.Chunk(groups[sections], 7) {
			text.WriteString("\t" + strings.Join(keys, " ") + "\n")
		}
	}
	return text.String()
}

// directivesIn returns each "PROGRAM SECTION.KEY" of a text in the format of directivesFile.
func directivesIn(text string) map[string]bool {
	all := map[string]bool{}
	var heading []string
	for line := range strings.Lines(text) {
		if line[0] != '\t' {
			heading = strings.Fields(line)
			continue
		}
		for _, key := range strings.Fields(line) {
			for _, section := range heading[1:] {
				all[heading[0]+" "+section+"."+key] = true
			}
		}
	}
	return all
}
