package main

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/scripts/image/debian"
	"github.com/corebox-os/corebox/scripts/image/root"
)

const factoryDir = "usr/share/factory/"

// fillExtension collects the files that the root lacks.
func (b *builder) fillExtension(s *base, system *root.Tree, e *extension) error {
	sections, err := root.ReadListFor(e.source("packages"), b.arch)
	if err != nil {
		return err
	}
	isListed := func(p debian.Package) bool {
		return slices.ContainsFunc(sections, func(section root.Section) bool { return section.Name == p.Asked() })
	}
	lock, err := debian.ReadLock(b.lockFile(b.arch))
	if err != nil {
		return err
	}
	pool, err := b.fetch(b.arch, slices.DeleteFunc(lock, func(p debian.Package) bool {
		return !isListed(p) && !debian.IsLibrary(p.Name) && !slices.Contains(s.packages, p)
	}))
	if err != nil {
		return err
	}
	if err := e.takeFiles(pool, sections); err != nil {
		return err
	}
	if err := e.takeOwnFiles(system); err != nil {
		return err
	}
	if err := b.addExtensionModules(s, e); err != nil {
		return err
	}
	dirs := lists.Map(pool.packages, pool.archive.Dir)
	if err := e.tree.Libraries(dirs); err != nil {
		return fmt.Errorf("%w; add the library's package to %s, and run 'make lock'", err, e.source("packages"))
	}
	e.leaveOut(system)
	e.copyEtcAtBoot()
	for _, p := range pool.packages {
		if isListed(p) || e.hasFileOf(pool.archive.Dir(p)) {
			e.packages = append(e.packages, p)
		}
	}
	return nil
}

// takeFiles adds those of the packages. A package without lines is taken whole.
func (e *extension) takeFiles(pool *base, sections []root.Section) error {
	for _, section := range sections {
		dir, err := pool.dir(section.Name)
		if err != nil {
			return err
		}
		taken := root.NewTree()
		if len(section.Lines) == 0 {
			err = taken.CopyAll("", dir)
		} else {
			err = taken.Take(dir, section.Lines)
		}
		if err != nil {
			return err
		}
		e.place(taken)
	}
	return nil
}

// takeOwnFiles adds those beside the list. Unlike a package's, none of them may be left out.
func (e *extension) takeOwnFiles(system *root.Tree) error {
	own := root.NewTree()
	if err := own.CopyAll("", e.source("")); err != nil {
		return err
	}
	for _, name := range own.Names() {
		f, _ := own.Get(name)
		to := placeOf(name)
		switch {
		case f.Mode.IsDir(), name == "packages", name == "modules":
		case to == "":
			return fmt.Errorf("a node would not get %s; see docs/publishing/extensions.md for what an extension can have", e.source(name))
		case system.Has(strings.TrimPrefix(to, factoryDir)):
			return fmt.Errorf("%s would replace a file of the image; use EXTRA= for that", e.source(name))
		}
	}
	e.place(own)
	return nil
}

func (e *extension) place(files *root.Tree) {
	for _, name := range files.Names() {
		f, _ := files.Get(name)
		to := placeOf(name)
		old, taken := e.tree.Get(to)
		linksToItself := f.Link != "" && taken && old.Link == "" // from bin to sbin, or back
		if to != "" && !f.Mode.IsDir() && !linksToItself {
			e.tree.Put(to, f)
		}
	}
}

// placeOf returns the path of a package's file in an extension, or "" if a node has no use for it.
// An extension can only add to /usr, where sbin and local are links.
func placeOf(name string) string {
	for _, move := range [][2]string{
		{"etc/cron.d/", ""}, {"etc/cron.daily/", ""}, {"etc/init.d/", ""}, {"etc/sudoers.d/", ""}, {"usr/local/", ""},
		{"usr/share/bash-completion/", ""}, {"usr/share/doc/", ""}, {"usr/share/info/", ""}, {"usr/share/initramfs-tools/", ""},
		{"usr/share/lintian/", ""}, {"usr/share/locale/", ""}, {"usr/share/man/", ""},
		{"bin/", "usr/bin/"}, {"sbin/", "usr/bin/"}, {"usr/sbin/", "usr/bin/"}, {"lib/", "usr/lib/"},
		{"etc/", factoryDir + "etc/"}, {"usr/", "usr/"},
	} {
		if rest, matches := strings.CutPrefix(name, move[0]); matches && move[1] != "" {
			return move[1] + rest
		} else if matches {
			break
		}
	}
	return ""
}

// leaveOut removes what the root has, so that no extension replaces a part of the system.
func (e *extension) leaveOut(system *root.Tree) {
	for _, name := range e.tree.Names() {
		f, _ := e.tree.Get(name)
		if !f.Mode.IsDir() && system.Has(strings.TrimPrefix(name, factoryDir)) {
			e.tree.Remove(name)
		}
	}
}

// copyEtcAtBoot has systemd-tmpfiles copy each file for /etc that the node lacks.
func (e *extension) copyEtcAtBoot() {
	var rules []byte
	for _, name := range e.tree.Names() {
		f, _ := e.tree.Get(name)
		if target, isDefault := strings.CutPrefix(name, factoryDir); isDefault && !f.Mode.IsDir() {
			rules = fmt.Appendf(rules, "C %q\n", path.Join("/", target))
		}
	}
	if rules != nil {
		e.tree.Text("usr/lib/tmpfiles.d/extension-"+e.Name+"-etc.conf", rules)
	}
}

func (e *extension) hasFileOf(dir string) bool {
	return slices.ContainsFunc(e.tree.Names(), func(name string) bool {
		f, _ := e.tree.Get(name)
		return strings.HasPrefix(f.From, dir+"/")
	})
}
