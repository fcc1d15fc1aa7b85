package liveimage

import (
	"bytes"
	"debug/pe"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"testing/iotest"

	"github.com/cavaliergopher/cpio"

	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func efiProgram(machine uint16) []byte {
	b := append([]byte("MZ"), make([]byte, 0x3e)...)
	b[0x3c] = 0x40
	b = append(b, "PE\x00\x00"...)
	option := pe.OptionalHeader64{Magic: 0x20b, SectionAlignment: 4096, FileAlignment: 512, SizeOfHeaders: 1024, NumberOfRvaAndSizes: 16}
	b = must(binary.Append(b, binary.LittleEndian, pe.FileHeader{Machine: machine, NumberOfSections: 1, SizeOfOptionalHeader: uint16(binary.Size(option))}))
	b = must(binary.Append(b, binary.LittleEndian, option))
	b = must(binary.Append(b, binary.LittleEndian, pe.SectionHeader32{VirtualSize: 5, VirtualAddress: 4096, SizeOfRawData: 512, PointerToRawData: 1024}))
	return append(b, make([]byte, 1536-len(b))...)
}

type fixedBuffer []byte

func (b fixedBuffer) WriteAt(data []byte, at int64) (int, error) { return copy(b[at:], data), nil }

func testRelease(machine uint16) Release {
	const modules = "usr/lib/modules/6.1/"
	root := fstest.MapFS{
		modules + "modules.dep": {Data: []byte(`kernel/drivers/net/ethernet/card.ko: kernel/b.ko kernel/a.ko
kernel/drivers/net/phy/phy.ko: kernel/a.ko
kernel/drivers/net/wireguard/wireguard.ko:
kernel/drivers/block/loop.ko:
`)},
		modules + "kernel/drivers/net/ethernet/card.ko": {Data: []byte("\x00firmware=card/fw.bin\x00firmware=absent\x00firmware=../../../etc/shadow\x00")},
		"usr/lib/firmware/card/fw.bin":                  {Data: []byte("firmware")},
	}
	for _, name := range []string{"a", "b", "drivers/net/phy/phy", "drivers/block/loop"} {
		root[modules+"kernel/"+name+".ko"] = &fstest.MapFile{Data: []byte(name)}
	}
	image := must(uki.Build(efiProgram(machine), []uki.Section{
		{Name: ".osrel", Data: []byte("ID=corebox\nVERSION_ID=1.2\n")}, {Name: ".cmdline", Data: []byte("roothash=ab quiet corebox.signed --")},
		{Name: ".uname", Data: []byte("6.1")}, {Name: ".initrd", Data: []byte("first")}, {Name: ".linux", Data: efiProgram(machine)},
		{Name: ".pcrsig", Data: []byte("{}")},
	}))
	data := inMemory(bytes.Repeat([]byte("root"), 2048))
	tree := make(fixedBuffer, verity.TreeSize(data.Size()))
	must(verity.Format(data, verity.Superblock{Size: data.Size()}, tree))
	r := Release{Version: "1.2", UKI: image, Root: data, Tree: inMemory(tree), ReadFile: root.ReadFile}
	if machine == pe.IMAGE_FILE_MACHINE_AMD64 {
		r.GRUB = bytes.Repeat([]byte("grub"), 2000)
	}
	return r
}

func testFiles() *Files { return must(Build(testRelease(pe.IMAGE_FILE_MACHINE_AMD64))) }

func read(f *Files, name string, b Boot) string {
	return string(must(io.ReadAll(must(f.Open(name, b)))))
}

func TestInitramfs(t *testing.T) {
	f := testFiles()
	more, ok := strings.CutPrefix(read(f, initrd, Boot{}), "first\x00\x00\x00")
	if !ok {
		t.Fatal("the initramfs does not start with the release's, padded")
	}
	files := map[string]string{}
	for archive := cpio.NewReader(strings.NewReader(more)); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		files["/"+must(header, err).Name] = string(must(io.ReadAll(archive)))
	}
	order := strings.ReplaceAll(files[live.NetworkModules], "/lib/modules/6.1/kernel/", "")
	if order != "a.ko\ndrivers/net/phy/phy.ko\nb.ko\ndrivers/net/ethernet/card.ko\n" {
		t.Errorf("the network modules are:\n%s", order)
	}
	if files["/lib/firmware/card/fw.bin"] != "firmware" || !strings.HasPrefix(files[live.ManifestFile], "version 1.2\nroot 8192\n") {
		t.Errorf("the archive holds %q", files)
	}
	if _, err := uki.Read(must(f.Open(EFI, Boot{})), ".pcrsig"); err == nil {
		t.Error("the live image has the release's TPM policy")
	}
}

func TestArguments(t *testing.T) {
	f := testFiles()
	b := Boot{URL: "http://h/d", ConfigURL: "https://h/c?a=b&c", Install: "size>=9G", ReportURL: "http://h/r", MAC: "02:AA:00:00:00:01", Arguments: []string{"console=ttyS1,9600"}}
	const want = "roothash=ab quiet corebox.live=http://h/d corebox.config.url=https://h/c?a=b&c corebox.install=size>=9G corebox.install.report=http://h/r BOOTIF=01-02-aa-00-00-00-01 console=ttyS1,9600"
	if got := must(uki.Read(must(f.Open(EFI, b)), ".cmdline")); string(got) != want {
		t.Errorf("the command line is %q", got)
	}
	if err := iotest.TestReader(must(f.Open(EFI, b)), []byte(read(f, EFI, b))); err != nil {
		t.Error(err)
	}
	if got := read(f, Script, b); got != "#!ipxe\nkernel vmlinuz initrd=initrd "+want+"\ninitrd initrd\nboot\n" {
		t.Errorf("the script is %q", got)
	}
	if _, err := f.Open("../etc/shadow", b); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("another name: %v", err)
	}
	refused := []Boot{{URL: "https://h/"}, {URL: "http://h/$x"}, {ConfigURL: "file:///c"}, {ConfigURL: "http://h/a b"}, {ReportURL: "h"}, {Install: "sda"}, {MAC: "x"}}
	for _, argument := range []string{"", "a b", "a\nshell", "a='", "&&", "--", "#", "roothash=1", "corebox.install=erase", strings.Repeat("a", 2000)} {
		refused = append(refused, Boot{Arguments: []string{argument}})
	}
	for _, b := range refused {
		for _, name := range []string{EFI, Script} {
			if _, err := f.Open(name, b); err == nil {
				t.Errorf("%s was made for %+v", name, b)
			}
		}
	}
}

func tool(t *testing.T, name string, arguments ...string) string {
	t.Helper()
	cmd := exec.Command("sh", append([]string{"-c", `PATH=$PATH:/usr/sbin:/sbin exec "$@"`, "sh", name}, arguments...)...)
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, arguments, err, output)
	}
	return string(output)
}

func TestOtherProgramsReadTheISO(t *testing.T) {
	need.Programs(t, "bsdtar", "mtype", "sgdisk", "fsck.fat")
	for machine, bootFile := range map[uint16]string{pe.IMAGE_FILE_MACHINE_AMD64: "BOOTX64.EFI", pe.IMAGE_FILE_MACHINE_ARM64: "BOOTAA64.EFI"} {
		iso, esp := filepath.Join(t.TempDir(), "a.iso"), filepath.Join(t.TempDir(), "esp")
		if err := must(Build(testRelease(machine))).WriteISO(iso, Boot{}, []byte("the config")); err != nil {
			t.Fatal(err)
		}
		if got := tool(t, "bsdtar", "-xOf", iso, "CONFIG"); got != "the config" || must(os.Stat(iso)).Mode() != 0o600 {
			t.Errorf("the config is %q, in a file of the mode %v", got, must(os.Stat(iso)).Mode())
		}
		var start, sectors int
		must(fmt.Sscan(tool(t, "partx", "--noheadings", "--output", "START,SECTORS", iso), &start, &sectors))
		if err := os.WriteFile(esp, must(os.ReadFile(iso))[start*diskSector:][:sectors*diskSector], 0o600); err != nil {
			t.Fatal(err)
		}
		tool(t, "fsck.fat", "-n", esp)
		if tool(t, "mtype", "-i", esp, "::EFI/BOOT/"+bootFile) != tool(t, "bsdtar", "-xOf", iso, "LIVE.EFI") {
			t.Error("the ESP does not hold the live image")
		}
	}
}

// A copy of a copy must keep nothing of the first one's config and rule.
func TestCopiesAreReproducible(t *testing.T) {
	need.Programs(t, "bsdtar")
	dir := t.TempDir()
	plain, changed := filepath.Join(dir, "plain.iso"), filepath.Join(dir, "changed.iso")
	f := testFiles()
	if err := errors.Join(f.WriteISO(plain, Boot{}, nil), f.WriteISO(changed, Boot{Install: "erase"}, []byte("secret"))); err != nil {
		t.Fatal(err)
	}
	if tool(t, "bsdtar", "-xOf", plain, "MEDIUM") == tool(t, "bsdtar", "-xOf", changed, "MEDIUM") {
		t.Error("init cannot tell the two ISOs apart")
	}
	opened := must(Open(changed))
	defer opened.Close()
	if err := errors.Join(opened.WriteISO(changed, Boot{}, nil), opened.WriteDirectory(dir, Boot{}, nil)); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(must(os.ReadFile(plain)), must(os.ReadFile(changed))) {
		t.Error("the copy differs from the original")
	}
	served := must(Open(dir))
	defer served.Close()
	for _, name := range Names() {
		if read(served, name, Boot{}) != read(f, name, Boot{}) || served.Version != "1.2" {
			t.Errorf("%s of version %s differs", name, served.Version)
		}
	}
	if err := served.WriteISO(changed, Boot{}, nil); err == nil {
		t.Error("an ISO without GRUB was written")
	}
	for _, size := range []int64{70000, 40000, 100} {
		if err := os.Truncate(plain, size); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(plain); err == nil {
			t.Errorf("opened the first %d bytes of an ISO", size)
		}
	}
}

func TestTruncatedFileInADirectory(t *testing.T) {
	for _, name := range []string{EFI, live.Root, live.Tree, live.UKI} {
		dir := t.TempDir()
		if err := testFiles().WriteDirectory(dir, Boot{}, nil); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(dir, name)
		if err := os.Truncate(file, must(os.Stat(file)).Size()-1); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(dir); err == nil || !strings.Contains(err.Error(), name+" is truncated") {
			t.Errorf("%s lacks a byte: %v", name, err)
		}
	}
}

func TestConfigOfAnEarlierRun(t *testing.T) {
	const url = "http://h/web"
	dir, f := t.TempDir(), testFiles()
	file := func(name string) string { return string(must(os.ReadFile(filepath.Join(dir, name)))) }
	for _, config := range []string{"first", "second"} {
		if err := f.WriteDirectory(dir, Boot{URL: url}, []byte(config)); err != nil {
			t.Fatal(err)
		}
	}
	script := file(Script)
	for _, b := range []Boot{{}, {URL: url}, {URL: url, ConfigURL: "http://other/config"}} {
		err := f.WriteDirectory(dir, b, nil)
		if !strings.Contains(fmt.Sprint(err), "would still be served") || file(Script) != script {
			t.Errorf("%+v: got %v, want a refusal that changes nothing", b, err)
		}
	}
	if err := f.WriteDirectory(dir, Boot{URL: url, ConfigURL: url + "/config"}, nil); err != nil || file(live.Config) != "second" {
		t.Errorf("a config that the boot names: got %v and %q", err, file(live.Config))
	}
}
