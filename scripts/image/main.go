// Command image builds the root of corebox and the disk images from Debian packages, the
// folder rootfs/ and build/corebox. It needs no root, no loop devices and no mounts.
//
//	go run ./scripts/image            what `make image` runs
//	go run ./scripts/image -h         options: another version, a changed tree, a slot B
//	go run ./scripts/image lock       pin the current packages: `make lock`
//	go run ./scripts/image toolchain  unpack the C compiler of the lock: `make build`
//	go run ./scripts/image sources D  download the source of the image's packages to directory D
//	go run ./scripts/image disk       corebox.raw around the slot that is in -out, whoever built it
//	go run ./scripts/image sbom       describe a built image; also sizes, and notices for the binary
//
// Everything it makes, it makes again from the same input with the same bytes.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/arch"
)

// A builder has what the options say.
type builder struct {
	build      string // folder for everything that is made
	out        string // folder for the slot and the images
	version    string
	arch       arch.Arch
	flavor     string
	extra      string   // directory of files and modules that are added to the root
	extensions []string // their names; nil until an option or the publisher chooses
	otherLock  string   // in place of the architecture's
	dev        bool
	over       string // files that go over the tree
	slotB      string // folder of another build
	formats    string
	updates    updateSource
	start      time.Time
	quiet      bool // standard output is a report
}

func main() {
	b := builder{start: time.Now(), arch: arch.Host()}
	flag.StringVar(&b.build, "build", "build", "build directory: holds the corebox binary and the package cache")
	flag.StringVar(&b.out, "out", "", "output directory for the slot and the images (default: -build, or its subdirectory for another architecture)")
	flag.StringVar(&b.version, "version", "", "version of the image (default: the one in VERSION)")
	flag.Func("arch", "architecture of the image: x86-64 or arm64 (default: the host's)", func(name string) (err error) {
		b.arch, err = arch.Parse(name)
		return err
	})
	flag.StringVar(&b.flavor, "flavor", defaultFlavor, "default, or metal with firmware, CPU microcode and more drivers")
	flag.StringVar(&b.extra, "extra", "", "directory of files and kernel modules to add to the root file system")
	flag.Func("extensions", "extensions to build, of those in rootfs/extensions (default: the publisher's, for a production image)", func(list string) error {
		b.extensions = append([]string{}, strings.Fields(strings.ReplaceAll(list, ",", " "))...)
		return nil
	})
	flag.StringVar(&b.otherLock, "lock", "", "package lock to build from in place of the architecture's, such as one with another kernel")
	flag.BoolVar(&b.dev, "dev", false, "build a development image, with console autologin and a debug shell")
	flag.StringVar(&b.over, "over", "", "overlay directory, copied over the root file system last")
	flag.StringVar(&b.slotB, "slot-b", "", "the -out of another build, whose slot becomes B")
	flag.StringVar(&b.formats, "formats", "all", "comma-separated image formats, of raw, qcow2, vdi, ova, vhd, vhdx, gce.tar.gz, iso and netboot; empty builds only the slot and its kernel")
	flag.StringVar(&b.updates.url, "update-url", "", "URL of the update repository that nodes follow; several mirrors separated by commas")
	flag.StringVar(&b.updates.root, "update-root", "", "that repository's root.json, which nodes trust")
	flag.Parse()
	if err := b.run(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func (b *builder) run(args []string) error {
	if err := b.checkFlavor(); err != nil {
		return err
	}
	for _, dir := range []*string{&b.build, &b.out, &b.extra, &b.over, &b.slotB} {
		if *dir == "" {
			continue
		}
		abs, err := filepath.Abs(*dir)
		if err != nil {
			return err
		}
		*dir = abs
	}
	if b.out == "" {
		b.out = b.archDir()
	}
	if b.formats == "all" {
		b.formats = defaultFormats(b.arch)
	}
	if b.version == "" {
		text, err := os.ReadFile("VERSION")
		if err != nil {
			return fmt.Errorf("cannot find the version; run this in the top directory of the repository: %w", err)
		}
		b.version = strings.TrimSpace(string(text))
	}
	switch {
	case len(args) == 1 && args[0] == "lock":
		return b.lock()
	case len(args) == 1 && args[0] == "toolchain":
		return b.toolchain()
	case len(args) == 2 && args[0] == "sources":
		return b.sources(args[1])
	case len(args) == 1 && args[0] == "disk":
		s, err := b.base()
		if err != nil {
			return err
		}
		return b.disk(s)
	case len(args) == 1 && (args[0] == "sbom" || args[0] == "sizes" || args[0] == "notices"):
		return b.report(os.Stdout, args[0])
	case len(args) > 0:
		return fmt.Errorf("unknown command %q: use lock, toolchain, sources DIRECTORY, disk, sbom, sizes or notices, or none to build the image", args[0])
	}
	return b.image()
}

// say reports progress with the seconds since the start.
func (b *builder) say(format string, args ...any) {
	if b.quiet {
		return
	}
	fmt.Printf("%5.1fs  %s\n", time.Since(b.start).Seconds(), fmt.Sprintf(format, args...))
}

func (b *builder) image() error {
	if !b.dev { // it would replace itself with a production image
		if err := b.updates.defaultToPublisher(); err != nil {
			return err
		}
	}
	if err := b.chooseExtensions(); err != nil {
		return err
	}
	base, err := b.base()
	if err != nil {
		return err
	}
	input, err := b.input(base)
	if err != nil {
		return err
	}
	if b.fresh(input) {
		b.say("the root file system and the kernel are up to date")
	} else if err := b.make(base, input); err != nil {
		return err
	}
	for format := range strings.SplitSeq(b.formats, ",") {
		switch format {
		case "", "raw":
		case "iso", "netboot":
			err = b.exportLive(base, format)
		default:
			err = b.export(format)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// make builds the slot, and the disk unless no format is asked for.
func (b *builder) make(s *base, input string) error {
	if err := os.Remove(b.made()); err != nil && !os.IsNotExist(err) {
		return err
	}
	if err := b.slot(s); err != nil {
		return err
	}
	if b.formats != "" {
		if err := b.disk(s); err != nil {
			return err
		}
		if err := b.container(); err != nil {
			return fmt.Errorf("cannot build the container image: %w", err)
		}
	}
	return os.WriteFile(b.made(), []byte(input), 0o666)
}
