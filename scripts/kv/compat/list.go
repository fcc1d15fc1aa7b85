package main

import (
	"fmt"
	"os"
	"strings"
)

// A row is one test of etcd's in scripts/kv/compat/compat-kv.txt.
type row struct {
	Suite, Test string
	Slice       bool   // it runs with every change
	Why         string // it cannot pass; empty when it has to
}

func (r row) name() string { return r.Suite + "." + r.Test }

func (r row) passes() bool { return r.Why == "" }

// readList reads lines of the form "common TestX", "common TestX *", which is also run by
// `make test-full`, and "common TestX: why it cannot pass".
func readList(path string) ([]row, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var rows []row
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		test, why, fails := strings.Cut(line, ":")
		why = strings.TrimSpace(why)
		words := strings.Fields(test)
		slice := len(words) == 3 && words[2] == "*"
		if len(words) != 2 && !slice || fails && (why == "" || slice) {
			return nil, fmt.Errorf("%s:%d: want 'SUITE TEST', 'SUITE TEST *' or 'SUITE TEST: why it fails'", path, i+1)
		}
		rows = append(rows, row{Suite: words[0], Test: words[1], Slice: slice, Why: why})
	}
	return rows, nil
}
