package block

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// machine makes a copy of what a kernel shows of one disk with two partitions, and of a
// verity device on the second.
func machine(t *testing.T) System {
	root := t.TempDir()
	for name, text := range map[string]string{
		"sys/devices/pci/vda/dev":                 "254:0",
		"sys/devices/pci/vda/size":                "16384",
		"sys/devices/pci/vda/ro":                  "0",
		"sys/devices/pci/vda/serial":              "corebox-0\n",
		"sys/devices/pci/vda/vda1/dev":            "254:1",
		"sys/devices/pci/vda/vda1/size":           "2048",
		"sys/devices/pci/vda/vda1/partition":      "1",
		"sys/devices/pci/vda/vda2/dev":            "254:2",
		"sys/devices/pci/vda/vda2/size":           "4096",
		"sys/devices/pci/vda/vda2/partition":      "2",
		"sys/devices/virtual/dm-0/dev":            "253:0",
		"sys/devices/virtual/dm-0/ro":             "1",
		"sys/devices/virtual/dm-0/dm/name":        "root",
		"sys/devices/virtual/dm-0/dm/uuid":        "CRYPT-VERITY-1234-root",
		"sys/devices/virtual/dm-0/slaves/vda2/at": "",
		"dev/vda":         image(t, "gpt"),
		"dev/vda1":        image(t, "fat16"),
		"dev/vda2":        image(t, "erofs"),
		"dev/mapper/root": image(t, "erofs"),
	} {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	class := filepath.Join(root, "sys/class/block")
	if err := os.MkdirAll(class, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, device := range []string{"pci/vda", "pci/vda/vda1", "pci/vda/vda2", "virtual/dm-0"} {
		if err := os.Symlink("../../devices/"+device, filepath.Join(class, filepath.Base(device))); err != nil {
			t.Fatal(err)
		}
	}
	return System{Sys: filepath.Join(root, "sys"), Dev: filepath.Join(root, "dev")}
}

// image unpacks one of the images that package blkid is tested with.
func image(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join("../blkid/testdata", name+".hex"))
	if err != nil {
		t.Fatal(err)
	}
	var image []byte
	for line := range strings.Lines(string(text)) {
		offset, row, _ := strings.Cut(strings.TrimSpace(line), " ")
		at, err := strconv.ParseInt(offset, 16, 64)
		if err != nil {
			t.Fatal(err)
		}
		b, err := hex.DecodeString(row)
		if err != nil {
			t.Fatal(err)
		}
		image = append(append(image, make([]byte, int(at)-len(image))...), b...)
	}
	return string(image)
}

func TestDevices(t *testing.T) {
	system := machine(t)
	all, err := system.Devices()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, d := range all {
		path, err := filepath.Rel(system.Dev, d.Path)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprint(path, " ", d.Kind, " ", d.Size, " ", d.ReadOnly, " ", d.Parents, " ", d.Serial))
	}
	want := []string{
		"mapper/root crypt 0 true [vda2] ",
		"vda disk 8388608 false [] corebox-0",
		"vda1 part 1048576 false [vda] ",
		"vda2 part 2097152 false [vda] ",
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestFind(t *testing.T) {
	system := machine(t)
	for tag, want := range map[string]string{
		"LABEL=ESP":      "vda1",
		"UUID=12ab-34cd": "vda1",
		"PARTLABEL=ESP":  "vda1",
		"PARTUUID=BBBBBBBB-2222-3333-4444-555555555555": "vda2",
		"LABEL=esp":  "",
		"LABEL=":     "",
		"PARTUUID=":  "",
		"COLOUR=ESP": "",
	} {
		name, value, _ := strings.Cut(tag, "=")
		path, err := system.Find(name, value)
		if want == "" && !errors.Is(err, fs.ErrNotExist) || want != "" && path != filepath.Join(system.Dev, want) {
			t.Errorf("Find(%s) = %s, %v; want %q", tag, path, err, want)
		}
	}
}
