package main

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/scripts/image/debian"
	"github.com/corebox-os/corebox/scripts/image/root"
)

const (
	compilersList = "scripts/image/compilers"
	gccVersion    = "14"
)

// staticPackages have the C code that is linked into the binary.
func staticPackages() []string { return []string{"libc6-dev", "libseccomp-dev"} }

// sysrootPackages are what the binary is compiled against.
func sysrootPackages() []string {
	return append(staticPackages(), "libc6", "libgcc-"+gccVersion+"-dev", "linux-libc-dev")
}

// fetchNamed unpacks those packages of an architecture's lock that have one of the names.
func (b *builder) fetchNamed(a arch.Arch, names []string) (*base, error) {
	lock, err := debian.ReadLock(b.lockFile(a))
	if err != nil {
		return nil, err
	}
	return b.fetch(a, slices.DeleteFunc(lock, func(p debian.Package) bool { return !slices.Contains(names, p.Asked()) }))
}

// compilerPackages leaves out the programs for the other architecture.
func compilerPackages(target arch.Arch) ([]string, error) {
	names, err := root.ReadLines(compilersList, arch.Host())
	own := "-" + strings.ReplaceAll(target.Triplet(), "_", "-")
	return slices.DeleteFunc(names, func(name string) bool {
		return strings.HasSuffix(name, "-linux-gnu") && !strings.HasSuffix(name, own)
	}), err
}

// toolchain makes build/toolchain/ARCH, where scripts/cross finds a C compiler that uses nothing
// of this host. So the binary has the same bytes wherever it is built.
func (b *builder) toolchain() error {
	names, err := compilerPackages(b.arch)
	if err != nil {
		return err
	}
	programs, err := b.fetchNamed(arch.Host(), names)
	if err != nil {
		return err
	}
	libraries, err := b.fetchNamed(b.arch, sysrootPackages())
	if err != nil {
		return err
	}
	dir := filepath.Join(b.build, "toolchain", string(b.arch))
	wrappers, err := compilerWrappers(programs, b.arch.Triplet(), dir)
	if err != nil {
		return err
	}
	// Go's build cache does not see a change of the headers, so scripts/cross makes this a flag.
	id := fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, programs.packages, libraries.packages)))
	made := fmt.Sprintf("%s\n%.8x\n", id, sha256.Sum256(fmt.Append(nil, wrappers)))
	if old, _ := os.ReadFile(filepath.Join(dir, "made")); string(old) == made { // another build may be using it
		return nil
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := writeSysroot(libraries, filepath.Join(dir, "sysroot")); err != nil {
		return err
	}
	for name, command := range wrappers {
		if err := writeFile(filepath.Join(dir, name), []byte("#!/bin/sh\nexec "+command+" \"$@\"\n"), 0o777); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, "made"), []byte(made), 0o666)
}

// compilerWrappers returns a command for each program of the toolchain, by its path below dir.
func compilerWrappers(programs *base, triplet, dir string) (map[string]string, error) {
	libc, err := programs.dir("libc6")
	if err != nil {
		return nil, err
	}
	var libraryPath []string
	for _, p := range programs.packages {
		libraryPath = append(libraryPath, filepath.Join(programs.archive.Dir(p), programs.arch.Libraries()))
	}
	loader := quote(filepath.Join(libc, programs.arch.DynamicLinker()), "--library-path", strings.Join(libraryPath, ":"))
	internal := "usr/libexec/gcc*/" + triplet + "/" + gccVersion + "/"
	wrappers := map[string]string{}
	for name, pattern := range map[string]string{
		"bin/corebox-cc": "usr/bin/" + triplet + "-gcc-" + gccVersion, "bin/corebox-strip": "usr/bin/" + triplet + "-strip",
		"libexec/as": "usr/bin/" + triplet + "-as", "libexec/ld": "usr/bin/" + triplet + "-ld.bfd",
		"libexec/cc1": internal + "cc1", "libexec/collect2": internal + "collect2",
	} {
		program, err := programs.find(pattern)
		if err != nil {
			return nil, err
		}
		wrappers[name] = loader + " " + quote(program)
	}
	usr := filepath.Join(dir, "sysroot/usr")
	gcc := filepath.Join(usr, "lib/gcc", triplet, gccVersion)
	wrappers["bin/corebox-cc"] += " " + quote(
		"--sysroot="+filepath.Dir(usr), "-B"+dir+"/libexec/", "-B"+gcc+"/", "-B"+filepath.Join(usr, "lib", triplet)+"/",
		"-nostdinc", "-isystem", gcc+"/include", "-isystem", filepath.Join(usr, "include", triplet), "-isystem", usr+"/include",
		"-fno-use-linker-plugin", "-static-libgcc", "-ffile-prefix-map="+dir+"=/toolchain")
	return wrappers, nil
}

// find returns the first file of any package that matches a pattern.
func (s *base) find(pattern string) (string, error) {
	for _, p := range s.packages {
		found, _ := fs.Glob(os.DirFS(s.archive.Dir(p)), pattern) // the patterns are valid
		if len(found) > 0 {
			return filepath.Join(s.archive.Dir(p), found[0]), nil
		}
	}
	return "", fmt.Errorf("cannot find %s in any package of %s; run 'make lock'", pattern, compilersList)
}

func quote(words ...string) string {
	quoted := lists.Map(words, func(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" })
	return strings.Join(quoted, " ")
}

// writeSysroot merges packages into one tree, as dpkg would.
func writeSysroot(libraries *base, dir string) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	for _, name := range sysrootPackages() {
		unpacked, err := libraries.dir(name)
		if err != nil {
			return err
		}
		if out, err := exec.Command("cp", "-a", "--reflink=auto", filepath.Join(unpacked, "usr"), dir).CombinedOutput(); err != nil {
			return fmt.Errorf("cannot copy %s: %w\n%s", name, err, out)
		}
	}
	for _, name := range []string{"lib", "lib64"} {
		if err := os.Symlink("usr/"+name, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}
