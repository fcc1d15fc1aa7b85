package main

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// A fate is what the tests did about a mutant.
type fate string

const (
	killed    fate = "killed"
	survived  fate = "SURVIVED"
	unreached fate = "UNREACHED" // no test gets to where it would change something
)

// A record keeps the fates of a package's mutants in build/mutate, so that a run can resume. A
// line has the version of the files, a fate and a mutant's name.
type record struct {
	file, version string
	fates         map[string]fate
}

// openRecord knows the fates that were found with the present files. With keepKills, it also
// knows the mutants that other versions have killed.
func openRecord(t target, tests string, keepKills bool) (*record, error) {
	version, err := versionOf(t.suites, tests+strings.Join(t.without, " "))
	if err != nil {
		return nil, err
	}
	r := &record{file: filepath.Join("build/mutate", t.dir+".txt"), version: version, fates: map[string]fate{}}
	if keepKills {
		r.version += "+" // a run without that option must not take these for complete
	}
	text, _ := os.ReadFile(r.file) // without it, every mutant runs
	for line := range strings.Lines(string(text)) {
		line, whole := strings.CutSuffix(line, "\n")
		words := strings.SplitN(line, " ", 3)
		if !whole || len(words) < 3 {
			continue
		}
		f, name := fate(words[1]), words[2]
		stands := keepKills && f == killed
		if stands || words[0] == r.version {
			r.fates[name] = f
		}
	}
	return r, os.MkdirAll(filepath.Dir(r.file), 0o777)
}

func (r *record) add(m mutant, f fate) error {
	r.fates[m.name] = f
	file, err := os.OpenFile(r.file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // a lost line only repeats a mutant
	_, err = fmt.Fprintln(file, r.version, f, m.name)
	return err
}

// versionOf hashes the files of some packages, with their test data.
func versionOf(dirs []string, tests string) (string, error) {
	sum := sha256.Sum256([]byte(tests))
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir() && name != dir && !strings.HasPrefix(name, dir+"/testdata"):
				return fs.SkipDir
			case !entry.Type().IsRegular():
				return nil
			}
			data, err := os.ReadFile(name)
			sum = sha256.Sum256(fmt.Appendf(nil, "%x %s %s", sum, name, data))
			return err
		})
		if err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("%x", sum[:6]), nil
}
