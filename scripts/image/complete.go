package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/kmod"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/scripts/image/internal/needs"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// checkComplete fails unless everything that the tree lacks is left out on purpose.
func (b *builder) checkComplete(s *base, t *root.Tree) error {
	missing, err := s.missing(t)
	if err != nil {
		return err
	}
	omissions, err := b.omissions()
	if err != nil {
		return err
	}
	lines := lists.Map(needs.Unexplained(missing, omissions), func(need needs.Need) string { return "  " + need.String() + "\n" })
	if len(lines) == 0 {
		return nil
	}
	slices.Sort(lines)
	list := "rootfs/left-out"
	if b.extra != "" {
		list = filepath.Join(b.extra, "left-out")
	}
	return fmt.Errorf("the image lacks these:\n%sadd each one, or give the reason why not in %s (see docs/publishing/custom-image.md)",
		strings.Join(slices.Compact(lines), ""), list)
}

// missing returns what the tree's files name in vain, and the files of systemd that it lacks.
func (s *base) missing(t *root.Tree) ([]needs.Need, error) {
	modules, err := kmod.Open(filepath.Join(s.modules, "usr/lib/modules", s.kernel), kmod.Config{})
	if err != nil {
		return nil, err
	}
	missing, err := needs.Missing(t, modules)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"systemd", "systemd-timesyncd", "udev"} {
		dir, err := s.dir(name)
		if err != nil {
			return nil, err
		}
		untaken, err := needs.Untaken(t, name, dir)
		if err != nil {
			return nil, err
		}
		missing = append(missing, untaken...)
	}
	return missing, nil
}

func (b *builder) omissions() ([]needs.Omission, error) {
	var all []needs.Omission
	for _, list := range b.lists("left-out") {
		omissions, err := needs.ReadOmissions(list, b.arch)
		if err != nil {
			return nil, err
		}
		all = append(all, omissions...)
	}
	return all, nil
}
