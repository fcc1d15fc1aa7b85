package boot

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/live"
	loop "github.com/corebox-os/corebox/pkg/disk/mount"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// workingMemory is what a live node needs beside its files, in bytes.
const workingMemory = 400 << 20

// A liveBoot runs a root from memory, and touches no disk. See docs/adr/0058-live-boot.md.
type liveBoot struct {
	*boot
	manifest        live.Manifest
	root, tree, uki liveFile
}

// A liveFile is a file in live.Dir, with the size that it must have.
type liveFile struct {
	*os.File
	size int64
}

func (f liveFile) name() string { return filepath.Base(f.Name()) }

// chosenSteps returns the steps of this boot. Only the initramfs can make it a live boot, so that
// no kernel parameter turns a node's own UKI into one that takes any config.
func chosenSteps() []step {
	all := steps()
	if !exists(live.ManifestFile) {
		return all
	}
	l := new(liveBoot)
	replacements := map[string]func() error{"disk": l.loadFiles, "root": l.mountRoot, "state": l.mountVar}
	for i, s := range all {
		if replacement := replacements[s.name]; replacement != nil {
			all[i].run = func(b *boot) error {
				l.boot = b
				return replacement()
			}
		}
	}
	return all
}

// loadFiles copies the release into memory, and verifies it.
func (l *liveBoot) loadFiles() error {
	l.warnOfIgnored()
	if err := l.createFiles(); err != nil {
		return err
	}
	source := parameter(live.SourceParameter)
	if source == live.FromInitramfs {
		return l.takeCarried()
	}
	id, fromISO := strings.CutPrefix(source, live.FromISO)
	if fromISO {
		return l.copyFromISO(id)
	}
	return l.download(source)
}

// warnOfIgnored speaks before the download, which may fail for lack of such a parameter, and again
// above the login prompt, when the first lines have scrolled away.
func (l *liveBoot) warnOfIgnored() {
	line, _ := os.ReadFile("/proc/cmdline") // run has read it
	for i, warning := range live.Ignored(words(string(line))) {
		l.say(problem, "warning: %s", warning)
		l.notice(fmt.Sprint("10-live-ignored-", i), "Warning: "+warning+".")
	}
}

// parameter returns the last value that the kernel command line gives a name.
func parameter(name string) (value string) {
	line, _ := os.ReadFile("/proc/cmdline") // run has read it
	for _, word := range words(string(line)) {
		if word == "--" {
			break
		}
		if rest, ok := strings.CutPrefix(word, name+"="); ok {
			value = rest
		}
	}
	return value
}

func (l *liveBoot) createFiles() (err error) {
	l.manifest, err = live.ReadManifest(live.ManifestFile)
	if err != nil {
		return err
	}
	l.root.size, l.tree.size, l.uki.size = l.manifest.RootSize, verity.TreeSize(l.manifest.RootSize), l.manifest.UKISize
	total := l.root.size + l.tree.size + l.uki.size
	var memory unix.Sysinfo_t
	if err := unix.Sysinfo(&memory); err != nil {
		return fmt.Errorf("cannot read the size of the memory: %w", err)
	}
	if has := int64(memory.Totalram) * int64(memory.Unit); has < total+workingMemory {
		return fmt.Errorf("cannot run from memory: this host has %d MiB, and a live boot needs %d", has>>20, (total+workingMemory)>>20)
	}
	// /run itself is limited to a fifth of the memory.
	if err := mount("tmpfs", live.Dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "mode=0755,size=90%"); err != nil {
		return err
	}
	for name, f := range map[string]*liveFile{live.Root: &l.root, live.Tree: &l.tree, live.UKI: &l.uki} {
		f.File, err = os.OpenFile(filepath.Join(live.Dir, name), os.O_RDWR|os.O_CREATE, 0o444)
		if err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(live.Dir, live.ManifestName), l.manifest.Encode(), 0o444)
}

func (l *liveBoot) files() []liveFile { return []liveFile{l.tree, l.root, l.uki} }

// verify checks every byte now. dm-verity would find a wrong one only later, and panic.
func (l *liveBoot) verify() error {
	head, err := verity.ReadSuperblock(l.tree)
	if err != nil {
		return err
	}
	if head.Size != l.root.size {
		return fmt.Errorf("%s belongs to another root", live.Tree)
	}
	if err := verity.Check(l.root, l.tree, l.options.Root); err != nil {
		return fmt.Errorf("%s %w", live.Root, err)
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, io.NewSectionReader(l.uki, 0, l.uki.size)); err != nil {
		return err
	}
	if [sha256.Size]byte(sum.Sum(nil)) != l.manifest.UKISum {
		return errors.New(live.UKI + " does not have the expected SHA-256")
	}
	return nil
}

// loadList loads the modules of one of the live image's lists.
func (l *liveBoot) loadList(name string) error {
	list, err := os.ReadFile(name)
	if err != nil {
		return fmt.Errorf("cannot read the list of modules: %w", err)
	}
	for path := range strings.FieldsSeq(string(list)) {
		l.loadModule(path)
	}
	return nil
}

func (l *liveBoot) mountRoot() error {
	for _, f := range l.files() {
		if err := f.Close(); err != nil {
			return err
		}
	}
	if err := unix.Mount("", live.Dir, "", unix.MS_REMOUNT|unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("cannot make %s read-only: %w", live.Dir, err)
	}
	if err := l.loadList(live.RootModules); err != nil {
		return err
	}
	var devices []string
	for _, f := range []liveFile{l.root, l.tree} {
		device, err := loop.AttachLoop("", f.Name(), unix.LoopConfig{Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_READ_ONLY}})
		if err != nil {
			return fmt.Errorf("cannot attach %s to a loop device: %w", f.name(), err)
		}
		devices = append(devices, device.Name())
		_ = device.Close() // it stays attached
	}
	device, err := dm.OpenVerity("root", devices[0], devices[1], l.options.Root)
	if err != nil {
		return err
	}
	const link = "/dev/mapper/root"
	if err := os.Symlink(filepath.Join("..", filepath.Base(device)), link); err != nil {
		return err
	}
	return mount(link, sysroot, "erofs", unix.MS_RDONLY, "")
}

// mountVar puts /var into memory. Unlike a lost STATE, that is no fault.
func (l *liveBoot) mountVar() error {
	l.stateless = true
	l.leaseByMAC()
	l.notice("10-live", live.Notice)
	if err := writeFile("/run/motd.d/10-live", live.Notice+"\n"); err != nil {
		return err
	}
	return mount("tmpfs", varDir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=0755,size=50%")
}
