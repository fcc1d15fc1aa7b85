package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// A fate is what the tests did about a mutant.
type fate string

const (
	killed    fate = "killed"
	survived  fate = "SURVIVED"
	unreached fate = "UNREACHED" // no test gets to where it would change something
)

// A record has the fates of a package's mutants. For -retry, it lists the killed ones in build/mutate.
type record struct {
	file string

	mu    sync.Mutex
	fates map[string]fate
}

// openRecord forgets the last run, unless it is to keep its kills.
func openRecord(dir string, keepKills bool) (*record, error) {
	r := &record{file: filepath.Join("build/mutate", dir+".txt"), fates: map[string]fate{}}
	if err := os.MkdirAll(filepath.Dir(r.file), 0o777); err != nil {
		return nil, err
	}
	if !keepKills {
		return r, os.WriteFile(r.file, nil, 0o666)
	}
	text, _ := os.ReadFile(r.file) // without it, every mutant runs
	for line := range strings.Lines(string(text)) {
		if name, whole := strings.CutSuffix(line, "\n"); whole {
			r.fates[name] = killed
		}
	}
	return r, nil
}

// add prints a mutant that is not killed.
func (r *record) add(m mutant, f fate) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fates[m.name] = f
	if f != killed {
		fmt.Println(f, m)
		return nil
	}
	file, err := os.OpenFile(r.file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // a lost line only repeats a mutant
	_, err = fmt.Fprintln(file, m.name)
	return err
}
