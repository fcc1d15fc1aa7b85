// Package df is the applet df.
package df

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/base/realpath"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// A system is a mounted file system and what is free on it.
type system struct {
	mountinfo.Mount
	unix.Statfs_t
	file string // the operand that asked for it
}

// Main prints how much space is left on file systems.
func Main(c *cli.Call) error {
	var all, local, inodes, types, posix bool
	var only, without, output []string
	format, heading := size.In(1024), "1K-blocks"
	o := c.Options("[FILE...]", "df -h\ndf -h /var\ndf --output=pcent,target")
	use := func(f size.Format, text string) func(string) error {
		return func(string) error { format, heading = f, text; return nil }
	}
	o.Flag(&all, 'a', "all", "include pseudo and inaccessible file systems")
	o.Func(use(size.Human, "Size"), 'h', "human-readable", "", "print sizes like 1.5K and 12M")
	o.Func(use(size.HumanSI, "Size"), 'H', "si", "", "like -h, in powers of 1000")
	o.Func(use(size.In(1<<10), "1K-blocks"), 'k', "", "", "print blocks of 1024 bytes (default)")
	o.Func(use(size.In(1<<20), "1M-blocks"), 'm', "", "", "print blocks of 1 MiB")
	o.Func(func(text string) (err error) {
		heading = blocksOf(text)
		format, err = size.ParseFormat(text)
		return err
	}, 'B', "block-size", "SIZE", "print blocks of SIZE")
	o.Func(func(string) error { unix.Sync(); return nil }, 0, "sync", "", "flush cached writes first")
	o.Flag(&inodes, 'i', "inodes", "print inodes, not space")
	o.Flag(&types, 'T', "print-type", "print the type of each file system")
	o.Flag(&posix, 'P', "portability", "use the POSIX output format")
	o.Flag(&local, 'l', "local", "list only local file systems")
	o.Value(&only, 't', "type", "TYPE", "list only file systems of TYPE")
	o.Value(&without, 'x', "exclude-type", "TYPE", "exclude file systems of TYPE")
	o.Value(&output, 0, "output", "LIST", "print these columns: "+strings.Join(columnNames(), ", "))
	files, err := o.Parse()
	if err != nil {
		return err
	}
	t := table{format: format, size: heading, available: "Available", percent: "Use%", columns: output}
	switch {
	case len(output) > 0:
		t.available = "Avail"
		for _, name := range output {
			if _, ok := columns()[name]; !ok {
				return cli.Usagef("unknown column %q: choose from %s", name, strings.Join(columnNames(), ", "))
			}
		}
	case inodes:
		t.columns = []string{"source", "itotal", "iused", "iavail", "ipcent", "target"}
	default:
		t.columns = []string{"source", "size", "used", "avail", "pcent", "target"}
	}
	if types && len(output) == 0 {
		t.columns = slices.Insert(t.columns, 1, "fstype")
	}
	switch {
	case heading == "Size":
		t.available = "Avail"
	case posix:
		t.size, t.percent = strings.Replace(heading, "1K", "1024", 1), "Capacity"
	}
	mounts, err := mountinfo.Self()
	if err != nil {
		return cli.Cannot("read", "the mount table", err)
	}
	var systems []system
	if len(files) == 0 {
		systems = mounted(mounts, all)
	}
	for _, name := range files {
		s, err := holding(mounts, name)
		if err != nil {
			c.Warn(err)
			continue
		}
		systems = append(systems, s)
	}
	systems = slices.DeleteFunc(systems, func(s system) bool {
		remote := strings.Contains(s.Source, ":") || strings.HasPrefix(s.Source, "//")
		return local && remote || len(only) > 0 && !slices.Contains(only, s.Mount.Type) || slices.Contains(without, s.Mount.Type)
	})
	if len(systems) == 0 {
		if len(files) == 0 {
			return fmt.Errorf("cannot find a file system to list")
		}
		return nil
	}
	t.print(c.Out, systems)
	return nil
}

// mounted returns each file system once, by its shortest path; with all, everything.
func mounted(mounts []mountinfo.Mount, all bool) []system {
	var systems []system
	places := map[uint64]int{}
	for _, m := range mounts {
		s := system{Mount: m}
		var stat unix.Stat_t
		hidden := unix.Stat(m.Path, &stat) != nil || stat.Dev != m.Device
		if err := unix.Statfs(m.Path, &s.Statfs_t); !all && (err != nil || s.Blocks == 0 || hidden) {
			continue
		}
		if i, ok := places[m.Device]; ok && !all {
			if len(m.Path) < len(systems[i].Path) {
				systems[i] = s
			}
			continue
		}
		places[m.Device] = len(systems)
		systems = append(systems, s)
	}
	return systems
}

// holding returns the file system that a file is on, or that a block device has.
func holding(mounts []mountinfo.Mount, name string) (system, error) {
	path, err := realpath.Resolve(name, realpath.ExistAll)
	var stat unix.Stat_t
	if err == nil {
		err = unix.Stat(path, &stat)
	}
	if err != nil {
		return system{}, cli.Cannot("find", name, err)
	}
	// A btrfs subvolume has a device number that no mount shows.
	found := system{file: name, Mount: mountinfo.Mount{Source: "-", Type: "-", Path: path}}
	depth := -1
	for _, m := range mounts {
		above := strings.HasPrefix(path+"/", strings.TrimSuffix(m.Path, "/")+"/")
		if m.Device == stat.Dev && above && len(m.Path) >= depth {
			found.Mount, depth = m, len(m.Path)
		}
	}
	if stat.Mode&unix.S_IFMT == unix.S_IFBLK {
		if i := slices.IndexFunc(mounts, func(m mountinfo.Mount) bool { return m.Device == stat.Rdev }); i >= 0 {
			found.Mount = mounts[i]
		}
	}
	if err := unix.Statfs(found.Path, &found.Statfs_t); err != nil {
		return found, cli.Cannot("access", found.Path, err)
	}
	return found, nil
}
