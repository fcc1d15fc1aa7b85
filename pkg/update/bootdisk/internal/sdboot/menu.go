// Package sdboot predicts which entry systemd-boot 257 starts (src/boot/boot.c in systemd).
// Package bootdisk reports the next boot with it, and disktest simulates boots. It leaves
// out what corebox does not use: XBOOTLDR, UKI profiles, machine IDs and "@saved".
package sdboot

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
)

// An Entry is a line of the boot menu.
type Entry struct {
	Path     string    // the UKI, or the .conf file of a type 1 entry
	NextName string    // what booting renames that file to; "" without a counter
	File     fat.Entry // the program that it starts
	Image    Image
	Options  string // of a type 1 entry; they replace the command line of a UKI

	id, sortKey, version string
	left, done           int // left is -1 without a counter
}

// A Menu is the boot order on an ESP.
type Menu struct {
	Entries  []Entry
	Defaults []string // patterns that override the order AND the counters, the strongest first
}

// Load reads the menu. overrides are the patterns from EFI variables.
func Load(files *fat.FS, overrides []string) (Menu, error) {
	m := Menu{Defaults: slices.Clone(overrides)}
	if pattern := config(files, "loader/loader.conf")["default"]; pattern != "" {
		m.Defaults = append(m.Defaults, pattern)
	}
	for _, kind := range []struct {
		dir, suffix string
		read        func(*Entry, *fat.FS) bool
	}{{esp.Folder, ".efi", (*Entry).readUKI}, {"loader/entries", ".conf", (*Entry).readConf}} {
		list, err := files.ReadDir(kind.dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return m, err
		}
		for _, file := range list {
			e := Entry{Path: kind.dir + "/" + file.Name, File: file, id: strings.ToLower(file.Name), left: -1}
			if file.IsDir() || !strings.HasSuffix(e.id, kind.suffix) || strings.HasPrefix(e.id, ".") || strings.HasPrefix(e.id, "auto-") {
				continue
			}
			e.readCounter(file.Name[:len(file.Name)-len(kind.suffix)], kind.suffix)
			if kind.read(&e, files) {
				m.Entries = append(m.Entries, e)
			}
		}
	}
	slices.SortStableFunc(m.Entries, compare)
	return m, nil
}

// Pick returns the entry that starts when nobody presses a key.
func (m Menu) Pick() (Entry, bool) {
	for _, pattern := range m.Defaults {
		for _, e := range m.Entries {
			if match, err := path.Match(strings.ToLower(pattern), e.id); err == nil && match {
				return e, true
			}
		}
	}
	if len(m.Entries) == 0 {
		return Entry{}, false
	}
	return m.Entries[0], true
}

// config is empty for a file that cannot be read, which systemd-boot skips.
func config(files *fat.FS, name string) map[string]string {
	data, err := files.ReadFile(name, maxText)
	if err != nil {
		return nil
	}
	return settings(string(data), " \t")
}

func (e *Entry) readUKI(files *fat.FS) bool {
	e.Image = InspectFile(files, e.File)
	e.sortKey, e.version = e.Image.SortKey, e.Image.Version
	return e.sortKey != ""
}

func (e *Entry) readConf(files *fat.FS) bool {
	values := config(files, e.Path)
	file, err := files.Stat(strings.ReplaceAll(cmp.Or(values["efi"], values["linux"]), `\`, "/"))
	if err != nil || file.IsDir() {
		return false
	}
	e.File, e.Image = file, InspectFile(files, file)
	e.sortKey, e.version, e.Options = values["sort-key"], values["version"], values["options"]
	return true
}

// readCounter parses NAME+LEFT or NAME+LEFT-DONE.
func (e *Entry) readCounter(stem, suffix string) {
	base, counters, hasCounters := strings.CutLast(stem, "+")
	leftText, doneText, both := strings.Cut(counters, "-")
	if !both {
		doneText = "0"
	}
	left, errLeft := strconv.ParseUint(leftText, 10, 31)
	done, errDone := strconv.ParseUint(doneText, 10, 31)
	if !hasCounters || errLeft != nil || errDone != nil {
		return
	}
	e.id, e.left, e.done = base+suffix, int(left), int(done)
	e.NextName = fmt.Sprintf("%s+%d-%d%s", base, max(e.left-1, 0), e.done+1, suffix)
}

func compare(a, b Entry) int {
	order := cmp.Or(last(a.left == 0, b.left == 0), last(a.sortKey == "", b.sortKey == ""))
	if a.sortKey != "" {
		order = cmp.Or(order, strings.Compare(a.sortKey, b.sortKey), esp.CompareVersions(b.version, a.version))
	}
	order = cmp.Or(order, esp.CompareVersions(b.id, a.id))
	if a.left < 0 || b.left < 0 {
		return order
	}
	return cmp.Or(order, cmp.Compare(b.left, a.left), cmp.Compare(a.done, b.done))
}

// last sorts true after false.
func last(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
