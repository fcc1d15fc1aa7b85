package main

import (
	"bytes"
	"crypto/sha256"
	"debug/buildinfo"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/corebox-os/corebox/scripts/image/root"
)

// notices joins the licences of what the image is made of: Debian's packages, Go itself and
// the modules in the binary.
func (b *builder) notices(s *base) func(*root.Tree) error {
	return func(t *root.Tree) error {
		var all bytes.Buffer
		seen := map[[32]byte]string{}
		add := func(name string, text []byte) {
			fmt.Fprintf(&all, "==> %s <==\n", name)
			sum := sha256.Sum256(text)
			if same, ok := seen[sum]; ok {
				fmt.Fprintf(&all, "Same as %s.\n\n", same)
				return
			}
			seen[sum] = name
			all.Write(append(text, '\n'))
		}
		for _, p := range s.packages {
			text, err := os.ReadFile(s.copyrightFile(p))
			if err != nil {
				continue // it is a link to that of another package of the same source
			}
			add(p.Name, text)
		}
		if err := moduleNotices(b.binary("corebox"), add); err != nil {
			return fmt.Errorf("cannot collect the licences of the Go modules: %w", err)
		}
		t.Text("usr/share/corebox/copyright", all.Bytes())
		return nil
	}
}

// moduleNotices finds the licences of a Go binary in this machine's module cache, where the
// build has put the modules.
func moduleNotices(binary string, add func(name string, text []byte)) error {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return err
	}
	args := []string{"list", "-m", "-f", "{{.Path}} {{.Dir}}"}
	for _, module := range info.Deps {
		args = append(args, module.Path)
	}
	modules, err := exec.Command("go", args...).Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return fmt.Errorf("go env: %w", err)
	}
	text, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(goroot)), "LICENSE"))
	if err != nil {
		return err
	}
	add("Go", text)
	for line := range strings.Lines(string(modules)) {
		module, dir, _ := strings.Cut(strings.TrimSpace(line), " ")
		if err := licences(module, dir, add); err != nil {
			return err
		}
	}
	return nil
}

// licences adds every licence of a module, those of code that it has taken over included.
func licences(module, dir string, add func(name string, text []byte)) error {
	name := regexp.MustCompile(`^(?i:licen[cs]es?|copying|copyright|notice|patents)(\..+)?$`)
	found := false
	err := filepath.WalkDir(dir, func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !name.MatchString(entry.Name()) || filepath.Ext(file) == ".go" {
			return err
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		found = true
		add(module+strings.TrimPrefix(file, dir), text)
		return nil
	})
	if err == nil && !found {
		return fmt.Errorf("there is no licence in %s (%q)", module, dir)
	}
	return err
}
