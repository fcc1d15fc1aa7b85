// Package gzip holds the applets that compress and uncompress single files: gzip, zstd and
// xz, and the names under which they unpack or print.
package gzip

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/plainfile"
)

// A tool is one call of any of them.
type tool struct {
	call                                   *cli.Call
	format                                 archive.Format
	unpack, print, keep, force, test, list bool
	quiet, verbose, remove, noWarn         bool
	output                                 string
	level, threads                         int
	bad                                    bool // a file was passed over: exit code 2
}

// Gzip packs into .gz files.
func Gzip(c *cli.Call) error { return (&tool{call: c, format: archive.Gzip}).run() }

// Gunzip unpacks them.
func Gunzip(c *cli.Call) error { return (&tool{call: c, format: archive.Gzip, unpack: true}).run() }

// Zcat prints what is in them.
func Zcat(c *cli.Call) error {
	return (&tool{call: c, format: archive.Gzip, unpack: true, print: true}).run()
}

// Zstd packs into .zst files.
func Zstd(c *cli.Call) error { return (&tool{call: c, format: archive.Zstd, keep: true}).run() }

// Unzstd unpacks them.
func Unzstd(c *cli.Call) error {
	return (&tool{call: c, format: archive.Zstd, keep: true, unpack: true}).run()
}

// Zstdcat prints what is in them.
func Zstdcat(c *cli.Call) error {
	return (&tool{call: c, format: archive.Zstd, keep: true, unpack: true, print: true}).run()
}

// Xz packs into .xz files.
func Xz(c *cli.Call) error { return (&tool{call: c, format: archive.Xz}).run() }

// Unxz unpacks .xz files.
func Unxz(c *cli.Call) error { return (&tool{call: c, format: archive.Xz, unpack: true}).run() }

// Xzcat prints what is in them.
func Xzcat(c *cli.Call) error {
	return (&tool{call: c, format: archive.Xz, unpack: true, print: true}).run()
}

func (t *tool) options() ([]string, error) {
	name, suffix := t.call.Name, suffixes()[t.format][0]
	example := fmt.Sprintf("%s access.log          # makes access.log%s\n%s -dc access.log%s | tail", name, suffix, name, suffix)
	if t.unpack {
		example = fmt.Sprintf("%s -c access.log%s | tail", name, suffix)
	}
	o := t.call.Options("[FILE...]", example)
	o.Flag(&t.unpack, 'd', "decompress", "decompress")
	o.Flag(&t.unpack, 0, "uncompress", "like -d")
	o.Flag(&t.print, 'c', "stdout", "write to standard output, keep the files")
	o.Flag(&t.print, 0, "to-stdout", "like -c")
	o.Func(func(string) error { t.keep, t.remove = true, false; return nil }, 'k', "keep", "", "keep the files")
	o.Flag(&t.force, 'f', "force", "overwrite files; write to a terminal; with -dc copy uncompressed input unchanged")
	o.Flag(&t.test, 't', "test", "test file integrity")
	o.Flag(&t.quiet, 'q', "quiet", "print no warnings")
	o.Flag(&t.verbose, 'v', "verbose", "print the compression ratio")
	o.Value(&t.threads, 'T', "threads", "N", "use N threads; 0 (default) uses all CPUs; xz uses one")
	var digits string
	for digit := '0'; digit <= '9'; digit++ {
		help := map[rune]string{'1': "compress fastest", '9': "compress best"}[digit]
		if t.format == archive.Zstd && digit == '9' {
			help = "compress better; up to -19"
		}
		o.Func(func(string) error { digits += string(digit); return nil }, digit, "", "", help)
	}
	switch t.format {
	case archive.Gzip:
		o.Flag(&t.list, 'l', "list", "print sizes and names")
		o.Flag(new(bool), 'n', "no-name", "do not store the name and timestamp (always the case)")
		o.Func(func(string) error { digits = "1"; return nil }, 0, "fast", "", "the same as -1")
		o.Func(func(string) error { digits = "9"; return nil }, 0, "best", "", "the same as -9")
	case archive.Xz:
		o.Func(func(string) error { t.unpack = false; return nil }, 'z', "compress", "", "compress")
		o.Flag(&t.noWarn, 'Q', "no-warn", "exit with 0 if a file was only skipped")
		o.Func(func(format string) error {
			if format != "xz" && format != "auto" {
				return errors.New("expected xz or auto")
			}
			return nil
		}, 'F', "format", "FORMAT", "xz or auto, which are the same")
	case archive.Zstd:
		o.Value(&t.output, 'o', "output", "FILE", "write to this file")
		o.Flag(&t.remove, 0, "rm", "remove the input files afterwards")
	}
	files, err := o.Parse()
	if digits != "" {
		if _, scanErr := fmt.Sscan(digits, &t.level); scanErr != nil && err == nil {
			err = cli.Usagef("invalid compression level %s", digits)
		}
		if t.format == archive.Xz {
			t.level = max(t.level, 1) // to package archive, 0 is the default level
		}
	}
	return files, err
}

func (t *tool) run() error {
	files, err := t.options()
	if err != nil {
		return err
	}
	t.keep = (t.keep || t.print || t.test || t.list) && !t.remove
	if len(files) == 0 {
		files = []string{"-"}
	}
	if t.output != "" && len(files) > 1 {
		return cli.Usagef("cannot write several files to one with -o; use -c")
	}
	if t.list {
		return t.sizes(files)
	}
	for _, name := range files {
		if err := t.file(name); err != nil {
			t.call.Warn(err)
		}
	}
	if t.bad && !t.noWarn {
		return cli.Exit(2)
	}
	return nil
}

// skip passes a file over, which is not as bad as a failure for gzip and xz.
func (t *tool) skip(format string, args ...any) error {
	if t.format == archive.Zstd {
		return fmt.Errorf(format, args...)
	}
	t.bad = true
	if !t.quiet {
		fmt.Fprintf(t.call.Err, t.call.Name+": "+format+"\n", args...)
	}
	return nil
}

func (t *tool) file(name string) error {
	if name == "-" && t.output != "" && !t.print && !t.test {
		_, _, err := t.write(t.call.In, nil, "standard input", t.output)
		return err
	}
	if name == "-" {
		return t.stream(t.call.In, "standard input")
	}
	if why := t.protects(name); why != "" {
		return t.skip("cannot process %s: %s", name, why)
	}
	in, err := os.Open(name)
	if err != nil {
		return cli.Cannot("open", name, err)
	}
	defer in.Close()
	info, err := in.Stat()
	switch {
	case err != nil:
		return cli.Cannot("read", name, err)
	case info.IsDir():
		return t.skip("cannot process %s: it is a directory", name)
	case t.print || t.test:
		return t.stream(in, name)
	}
	target := t.output
	if target == "" {
		if target = t.target(name); target == "" {
			return t.skip("cannot decompress %s: its name does not end in %s", name, suffixes()[t.format][0])
		}
	}
	return t.replace(in, info, name, target)
}

// replace writes the target and removes the original when that is whole.
func (t *tool) replace(in *os.File, info os.FileInfo, name, target string) error {
	if !t.unpack && t.output == "" && t.target(name) != name+suffixes()[t.format][0] {
		if !t.quiet {
			fmt.Fprintf(t.call.Err, "%s: %s is already compressed\n", t.call.Name, name)
		}
		return nil
	}
	packed, plain, err := t.write(in, info, name, target)
	if errors.Is(err, os.ErrExist) {
		const exists = "cannot write %s: it already exists; -f overwrites it"
		if t.format == archive.Xz {
			return fmt.Errorf(exists, target)
		}
		return t.skip(exists, target)
	}
	if err != nil {
		return err
	}
	if t.verbose {
		fmt.Fprintf(t.call.Err, "%s:\t%5.1f%% -- replaced with %s\n", name, saved(packed, plain), target)
	}
	if !t.keep {
		if err := os.Remove(name); err != nil {
			return cli.Cannot("remove", name, err)
		}
	}
	return nil
}

// like gives a file the mode, the time and, for root, the owner of the original.
func like(out *os.File, info os.FileInfo) error {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && os.Geteuid() == 0 {
		if err := out.Chown(int(stat.Uid), int(stat.Gid)); err != nil {
			return err
		}
	}
	if err := out.Chmod(info.Mode().Perm()); err != nil {
		return err
	}
	return plainfile.SetTimes(out.Name(), info.ModTime(), info.ModTime())
}

func (t *tool) verb() string {
	if t.unpack || t.test {
		return "decompress"
	}
	return "compress"
}

func (t *tool) stream(in io.Reader, name string) error {
	out := io.Writer(t.call.Out)
	if t.test {
		out = io.Discard
	} else if _, err := unix.IoctlGetTermios(1, unix.TCGETS); err == nil && !t.unpack && !t.force {
		return cli.Usagef("cannot write compressed data to a terminal: name a file, or force it with -f")
	}
	if _, _, err := t.copy(out, in, name); err != nil {
		return cli.Cannot(t.verb(), name, err)
	}
	return nil
}

// target is the name of the result; "" when it cannot be told.
func (t *tool) target(name string) string {
	for _, suffix := range suffixes()[t.format] {
		stem, ok := strings.CutSuffix(name, suffix)
		if !ok || stem == "" {
			continue
		}
		if !t.unpack {
			return name
		}
		if strings.HasPrefix(suffix, ".t") {
			stem += ".tar"
		}
		return stem
	}
	if t.unpack {
		return ""
	}
	return name + suffixes()[t.format][0]
}

func suffixes() map[archive.Format][]string {
	return map[archive.Format][]string{
		archive.Gzip: {".gz", ".tgz", ".taz", ".z", "-gz"}, archive.Zstd: {".zst", ".tzst"}, archive.Xz: {".xz", ".txz"},
	}
}
