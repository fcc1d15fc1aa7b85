package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// command runs a program in dir and returns its CPU time and peak memory as text.
func command(dir, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	s := cmd.ProcessState
	return fmt.Sprintf("%.1f s, %d MiB", (s.UserTime() + s.SystemTime()).Seconds(), s.SysUsage().(*syscall.Rusage).Maxrss>>10), nil
}

// produce runs a program that writes the file "payload" in dir and returns its size too.
func produce(dir, name string, args ...string) (size int64, cost string, err error) {
	if cost, err = command(dir, name, args...); err != nil {
		return 0, "", err
	}
	info, err := os.Stat(filepath.Join(dir, "payload"))
	if err != nil {
		return 0, "", err
	}
	return info.Size(), cost, nil
}

func (b *bench) row(p pair) (row string, err error) {
	from, err := b.slot(p.from)
	if err != nil {
		return "", err
	}
	to, err := b.slot(p.to)
	if err != nil {
		return "", err
	}
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(b.dir, "run")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	size, creating, err := produce(dir, self, "create", from, to)
	if err != nil {
		return "", err
	}
	applying, err := command(dir, self, "apply", from)
	if err != nil {
		return "", err
	}
	row = fmt.Sprintf("%s\t%d\t%s\t%s", p.name, size, creating, applying)
	if !b.peers || from == "" {
		return row + "\t-\t-\t-", nil
	}
	// The peers get the same input, so no hash tree, and a window that covers all of it.
	const join = `cat "$1/root.erofs" "$1/corebox.efi" >old; cat "$2/root.erofs" "$2/corebox.efi" "$2/loader.efi" >new`
	if _, err := command(dir, "sh", "-ec", join, "sh", from, to); err != nil {
		return "", err
	}
	best := int64(math.MaxInt64)
	for _, peer := range [][]string{
		{"xdelta3", "-9", "-f", "-B", "536870912", "-s", "old", "new", "payload"},
		{"zstd", "-19", "-f", "--long=29", "--patch-from=old", "new", "-o", "payload"},
	} {
		size, cost, err := produce(dir, peer[0], peer[1:]...)
		if err != nil {
			return "", err
		}
		row, best = fmt.Sprintf("%s\t%d (%s)", row, size, cost), min(best, size)
	}
	return fmt.Sprintf("%s\t%.3f", row, float64(size)/float64(best)), nil
}

// step is the work of a child process, whose resource usage is measured. It uses the
// current directory, and leaves its files for the exit to close.
func step(args []string) error {
	switch {
	case len(args) == 3 && args[0] == "create":
		return create(args[1], args[2])
	case len(args) == 2 && args[0] == "apply":
		return apply(args[1])
	}
	return fmt.Errorf("unexpected arguments %q", args)
}

type metadata struct {
	Info  payload.Info
	Image payload.Image
}

func create(from, to string) error {
	f, err := os.Create("payload")
	if err != nil {
		return err
	}
	var m metadata
	if m.Image, err = payload.Describe(to); err != nil {
		return err
	}
	if m.Info, err = payload.Create(context.Background(), f, from, to); err != nil {
		return err
	}
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return os.WriteFile("metadata.json", text, 0o666)
}

func apply(from string) error {
	var m metadata
	err := jsonfile.Read("metadata.json", &m)
	if err != nil {
		return err
	}
	job := payload.Job{
		Info: m.Info, Want: m.Image,
		Open: func(context.Context, int64) (io.ReadCloser, error) { return os.Open("payload") },
		Save: func(payload.Checkpoint) error { return nil }, // makes Apply sync as on a node
	}
	for _, f := range []*payload.File{&job.Root, &job.Verity, &job.UKI, &job.Loader} {
		if *f, err = os.CreateTemp(".", "slot"); err != nil {
			return err
		}
	}
	if from != "" {
		for name, r := range map[string]**io.SectionReader{"root.erofs": &job.OldRoot, "corebox.efi": &job.OldUKI} {
			f, err := os.Open(filepath.Join(from, name))
			if err != nil {
				return err
			}
			*r = io.NewSectionReader(f, 0, math.MaxInt64)
		}
	}
	return payload.Apply(context.Background(), job)
}
