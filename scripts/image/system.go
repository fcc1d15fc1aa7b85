package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/scripts/image/debian"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// system puts the tree of the root together.
func (b *builder) system(s *base) (*root.Tree, error) {
	t := root.NewTree()
	dirs, err := s.take(t, filesList)
	if err != nil {
		return nil, err
	}
	if sysext, ok := t.Get("usr/bin/systemd-sysext"); ok { // the applet of that name runs it
		t.Put("usr/lib/systemd/systemd-sysext", sysext)
		t.Remove("usr/bin/systemd-sysext")
	}
	if err := t.CopyAll("", s.modules); err != nil {
		return nil, err
	}
	for _, dir := range []string{"usr", "etc"} {
		if err := t.CopyAll(dir, filepath.Join("rootfs", dir)); err != nil {
			return nil, err
		}
	}
	if err := b.corebox(t); err != nil {
		return nil, err
	}
	for _, add := range []func(*root.Tree) error{s.certificates, s.deviceNodes, s.kernelConfig, s.appArmor, s.addGRUB, b.notices(s), s.manifest, b.release, b.updates.add} {
		if err := add(t); err != nil {
			return nil, err
		}
	}
	if err := t.Libraries(dirs); err != nil {
		return nil, err
	}
	if err := s.addToolsImage(t, dirs); err != nil {
		return nil, err
	}
	t.Prune()
	frame(t)
	linkLocales(t)
	if err := linkLibraries(t); err != nil {
		return nil, err
	}
	if err := b.addExtra(t); err != nil {
		return nil, err
	}
	if err := t.Libraries(dirs); err != nil { // those of extra programs
		return nil, err
	}
	if b.flavor == metalFlavor {
		if err := s.addFirmware(t); err != nil {
			return nil, err
		}
	}
	if err := b.checkComplete(s, t); err != nil {
		return nil, err
	}
	if b.over != "" {
		err = t.CopyAll("", b.over)
	}
	return t, err
}

// take adds the files that a list such as rootfs/files names, and returns the directories of
// the list's unpacked packages.
func (s *base) take(t *root.Tree, list string) (dirs []string, err error) {
	sections, err := root.ReadListFor(list, s.arch)
	if err != nil {
		return nil, err
	}
	for _, section := range sections {
		dir, err := s.dir(section.Name)
		if err != nil {
			return nil, err
		}
		if err := t.Take(dir, section.Lines); err != nil {
			return nil, err
		}
		dirs = append(dirs, dir)
	}
	return dirs, nil
}

// corebox adds the binary and a link for each of its applets, but for the names that
// systemd's own programs have.
func (b *builder) corebox(t *root.Tree) error {
	data, err := os.ReadFile(b.binary("corebox"))
	if err != nil {
		return fmt.Errorf("cannot find the binary; run 'make build': %w", err)
	}
	t.Put("usr/bin/corebox", root.File{Mode: 0o755, Data: data})
	links, err := os.MkdirTemp("", "corebox-links")
	if err != nil {
		return err
	}
	defer os.RemoveAll(links)
	binary := filepath.Join(b.build, "corebox") // the host's build has the same applets
	if out, err := exec.Command(binary, "--install", links).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot list the applets of %s: %w\n%s", binary, err, out)
	}
	names, err := os.ReadDir(links)
	if err != nil {
		return err
	}
	for _, name := range names {
		if path := "usr/bin/" + name.Name(); !t.Has(path) {
			t.Symlink(path, "corebox")
		}
	}
	return nil
}

// frame adds what everything else hangs in: mount points and links for older paths.
func frame(t *root.Tree) {
	for _, dir := range []string{"dev", "efi", "etc/corebox", "media", "mnt", "proc", "run", "sys", "var"} {
		t.Put(dir, root.File{Mode: fs.ModeDir | 0o755})
	}
	// Scripts and configuration management write into these without creating them.
	for _, dir := range []string{
		"extensions", "modprobe.d", "modules-load.d", "profile.d", "ssh/sshd_config.d", "sudoers.d", "sysctl.d",
		"systemd/journald.conf.d", "systemd/network", "systemd/system.conf.d", "tmpfiles.d", "udev/rules.d",
	} {
		t.Put("etc/"+dir, root.File{Mode: fs.ModeDir | 0o755})
	}
	t.Put("tmp", root.File{Mode: fs.ModeDir | fs.ModeSticky | 0o777})
	for name, target := range map[string]string{
		"bin": "usr/bin", "sbin": "usr/sbin", "lib": "usr/lib", "usr/sbin": "bin",
		"home": "var/home", "root": "var/root", "opt": "var/opt", "srv": "var/srv",
		"usr/bin/init": "../lib/systemd/systemd", "etc/os-release": "../usr/lib/os-release", "etc/mtab": "../proc/self/mounts",
	} {
		t.Symlink(name, target)
	}
	if t.Has("usr/lib64") {
		t.Symlink("lib64", "usr/lib64")
	}
	t.Text("etc/machine-id", nil) // init puts the machine's own over it
	if shadow, ok := t.Get("etc/shadow"); ok {
		shadow.Mode = 0o600
		t.Put("etc/shadow", shadow)
	}
}

// certificates joins the authorities that Mozilla trusts into the file that programs
// look for.
func (s *base) certificates(t *root.Tree) error {
	dir, err := s.dir("ca-certificates")
	if err != nil {
		return err
	}
	files, err := filepath.Glob(filepath.Join(dir, "usr/share/ca-certificates/mozilla/*.crt"))
	if err != nil || len(files) == 0 {
		return fmt.Errorf("cannot find certificates in %s", dir)
	}
	var all []byte
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		all = append(append(all, bytes.TrimSpace(text)...), '\n')
	}
	t.Text("etc/ssl/certs/ca-certificates.crt", all)
	return nil
}

// deviceNodes lets tmpfiles make the nodes that load a module when they are opened, such
// as /dev/net/tun. On other systems kmod finds them out at every boot.
func (s *base) deviceNodes(t *root.Tree) error {
	text, err := os.ReadFile(filepath.Join(s.modules, "usr/lib/modules", s.kernel, "modules.devname"))
	if err != nil {
		return err
	}
	t.Text("usr/lib/tmpfiles.d/device-nodes.conf", []byte(deviceRules(string(text), "!")))
	return nil
}

// deviceRules translates lines of modules.devname. modifier goes after each node's type.
func deviceRules(devices, modifier string) string {
	rules := "# Nodes that load a module when they are opened, from modules.devname.\n"
	for line := range strings.Lines(devices) {
		var module, node, numbers string
		if _, err := fmt.Sscan(line, &module, &node, &numbers); err != nil || module == "#" {
			continue
		}
		if dir := filepath.Dir(node); dir != "." {
			rules += fmt.Sprintf("d /dev/%s 0755 - - -\n", dir)
		}
		rules += fmt.Sprintf("%c%s /dev/%s 0600 - - - %s\n", numbers[0], modifier, node, numbers[1:])
	}
	return rules
}

const manifestPath = "usr/share/corebox/manifest"

func manifestLine(p debian.Package) string {
	return fmt.Sprintf("%s %s %s\n", p.Name, p.Version, p.SHA256)
}

// manifest lists what the image was really made of.
func (s *base) manifest(t *root.Tree) error {
	lines := lists.Map(s.packages, manifestLine)
	slices.Sort(lines)
	t.Text(manifestPath, []byte(strings.Join(lines, "")))
	return nil
}

// release fills the version and the platform into os-release.
func (b *builder) release(t *root.Tree) error {
	text, err := os.ReadFile("rootfs/usr/lib/os-release")
	if err != nil {
		return err
	}
	bios := "no"
	if b.arch.HasBIOS() {
		bios = "yes"
	}
	filled := strings.NewReplacer("@VERSION@", b.version, "@ARCHITECTURE@", string(b.arch), "@FLAVOR@", b.flavor, "@BIOS@", bios).Replace(string(text))
	t.Text("usr/lib/os-release", []byte(filled))
	return addSourceDate(t, os.Getenv(sourceDateVariable))
}
