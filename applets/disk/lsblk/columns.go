package lsblk

import (
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/mount"
)

type viewer struct {
	all          []block.Device
	mounts       []mount.Entry
	bytes, paths bool
}

type column struct {
	name  string
	right bool // aligned
	value func(*viewer, block.Device) string
}

func columns() []column {
	content := func(pick func(blkid.Content) string) func(*viewer, block.Device) string {
		return func(_ *viewer, d block.Device) string {
			c, err := d.Content()
			if err != nil {
				return "" // no medium, or not for us to read
			}
			return pick(c)
		}
	}
	entry := func(pick func(blkid.Partition) string) func(*viewer, block.Device) string {
		return func(v *viewer, d block.Device) string {
			p, err := d.Entry(v.all)
			if err != nil {
				return ""
			}
			return pick(p)
		}
	}
	return []column{
		{"NAME", false, func(v *viewer, d block.Device) string {
			if v.paths {
				return d.Path
			}
			return d.Path[strings.LastIndexByte(d.Path, '/')+1:]
		}},
		{"KNAME", false, func(_ *viewer, d block.Device) string { return d.Name }},
		{"PATH", false, func(_ *viewer, d block.Device) string { return d.Path }},
		{"PKNAME", false, func(_ *viewer, d block.Device) string { return strings.Join(d.Parents, " ") }},
		{"MAJ:MIN", true, func(_ *viewer, d block.Device) string { return fmt.Sprintf("%3d:%-3d", d.Major, d.Minor) }},
		{"RM", true, func(_ *viewer, d block.Device) string { return digit(d.Removable) }},
		{"SIZE", true, func(v *viewer, d block.Device) string { return v.size(uint64(d.Size)) }},
		{"RO", true, func(_ *viewer, d block.Device) string { return digit(d.ReadOnly) }},
		{"TYPE", false, func(_ *viewer, d block.Device) string { return d.Kind }},
		{"MOUNTPOINT", false, func(v *viewer, d block.Device) string {
			first, _, _ := strings.Cut(v.mountPoints(d), "\n")
			return first
		}},
		{"MOUNTPOINTS", false, func(v *viewer, d block.Device) string { return v.mountPoints(d) }},
		{"FSTYPE", false, content(func(c blkid.Content) string { return c.Type })},
		{"FSVER", false, content(func(c blkid.Content) string { return c.Version })},
		{"LABEL", false, content(func(c blkid.Content) string { return c.Label })},
		{"UUID", false, content(func(c blkid.Content) string { return c.UUID })},
		{"PTTYPE", false, content(func(c blkid.Content) string { return c.Table })},
		{"PTUUID", false, content(func(c blkid.Content) string { return c.TableUUID })},
		{"PARTTYPE", false, entry(func(p blkid.Partition) string { return p.Kind })},
		{"PARTLABEL", false, entry(func(p blkid.Partition) string { return p.Name })},
		{"PARTUUID", false, entry(func(p blkid.Partition) string { return p.UUID })},
		{"FSAVAIL", true, func(v *viewer, d block.Device) string {
			return v.usage(d, func(s unix.Statfs_t) string { return v.size(s.Bavail * uint64(s.Frsize)) })
		}},
		{"FSUSE%", true, func(v *viewer, d block.Device) string {
			return v.usage(d, func(s unix.Statfs_t) string { return fmt.Sprintf("%d%%", 100*(s.Blocks-s.Bfree)/max(s.Blocks, 1)) })
		}},
		{"MODEL", false, func(_ *viewer, d block.Device) string { return d.Model }},
		{"SERIAL", false, func(_ *viewer, d block.Device) string { return d.Serial }},
	}
}

func names() []string {
	return lists.Map(columns(), func(c column) string { return c.name })
}

func choose(wanted []string) ([]column, error) {
	var chosen []column
	for _, name := range wanted {
		c, found := lists.Find(columns(), func(c column) bool { return strings.EqualFold(c.name, name) })
		if !found {
			return nil, cli.Usagef("unknown column %s; 'lsblk --help' lists them", name)
		}
		chosen = append(chosen, c)
	}
	return chosen, nil
}

func digit(b bool) string {
	if b {
		return "1"
	}
	return "0"
}

func (v *viewer) mountPoints(d block.Device) string {
	var points []string
	for _, m := range v.mounts {
		if m.Source == d.Path || m.Source == "/dev/"+d.Name || m.Source == "/dev/root" && m.Target == "/" && onRoot(d) {
			points = append(points, m.Target)
		}
	}
	return strings.Join(points, "\n")
}

// onRoot says whether a device is what / is on, which the kernel calls /dev/root when it
// mounted that itself.
func onRoot(d block.Device) bool {
	var s unix.Stat_t
	return unix.Stat("/", &s) == nil && s.Dev == unix.Mkdev(d.Major, d.Minor)
}

func (v *viewer) usage(d block.Device, pick func(unix.Statfs_t) string) string {
	point, _, _ := strings.Cut(v.mountPoints(d), "\n")
	var s unix.Statfs_t
	if point == "" || unix.Statfs(point, &s) != nil {
		return ""
	}
	return pick(s)
}

// size has one decimal unless it is zero: 8M, 931.5G.
func (v *viewer) size(n uint64) string {
	if v.bytes {
		return fmt.Sprint(n)
	}
	unit, letter := uint64(1), byte('B')
	for i := 0; i < 6 && n/unit >= 1024; i++ {
		unit, letter = unit*1024, "KMGTPE"[i]
	}
	whole, tenths := n/unit, uint64(float64(n%unit)/float64(unit)*10+0.5)
	if tenths == 10 {
		whole, tenths = whole+1, 0
	}
	if tenths == 0 {
		return fmt.Sprintf("%d%c", whole, letter)
	}
	return fmt.Sprintf("%d.%d%c", whole, tenths, letter)
}
