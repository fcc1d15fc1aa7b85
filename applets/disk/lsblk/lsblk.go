// Package lsblk is the applet lsblk.
package lsblk

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/mount"
)

const exitNothing = 32

// Main shows the disks, what is on them, and what stands on what.
func Main(c *cli.Call) error {
	v := viewer{}
	var columns []string
	var all, flat, noHeader, fileSystems, raw, noChildren, json bool
	o := c.Options("[DEVICE...]", "lsblk\nlsblk -f\nlsblk -no UUID /dev/vda5")
	o.Flag(&all, 'a', "all", "include unused loop devices")
	o.Flag(&v.bytes, 'b', "bytes", "sizes in bytes")
	o.Flag(&noChildren, 'd', "nodeps", "omit partitions and holders")
	o.Flag(&fileSystems, 'f', "fs", "show the file systems")
	o.Flag(&flat, 'l', "list", "a list, not a tree")
	o.Flag(&noHeader, 'n', "noheadings", "omit the headings")
	o.Value(&columns, 'o', "output", "COLUMN", "output columns: "+strings.Join(names(), " "))
	o.Flag(&v.paths, 'p', "paths", "print full device paths")
	o.Flag(&raw, 'r', "raw", "raw output, for scripts")
	o.Flag(&json, 'J', "json", "print JSON")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(columns) == 0 {
		columns = []string{"NAME", "MAJ:MIN", "RM", "SIZE", "RO", "TYPE", "MOUNTPOINTS"}
		if fileSystems {
			columns = []string{"NAME", "FSTYPE", "FSVER", "LABEL", "UUID", "FSAVAIL", "FSUSE%", "MOUNTPOINTS"}
		}
	}
	shown, err := choose(columns)
	if err != nil {
		return err
	}
	if v.all, err = block.Host().Devices(); err != nil {
		return err
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return err
	}
	v.mounts = mount.ParseTable(string(mounts))
	var roots []block.Device
	for _, d := range v.all {
		if len(d.Parents) == 0 && len(operands) == 0 && (all || d.Kind != "loop" || d.Size > 0) && d.Major != 1 {
			roots = append(roots, d)
		}
	}
	missing := 0
	for _, path := range operands {
		if real, err := filepath.EvalSymlinks(path); err == nil {
			path = real
		}
		i := slices.IndexFunc(v.all, func(d block.Device) bool { return d.Path == path || "/dev/"+d.Name == path })
		if i < 0 {
			missing++
			c.Warn(fmt.Errorf("cannot show %s: it is not a block device", path))
			continue
		}
		roots = append(roots, v.all[i])
	}
	if missing > 0 && missing == len(operands) {
		return cli.Exit(exitNothing)
	}
	rows := v.rows(roots, !noChildren)
	switch {
	case json:
		printJSON(c.Out, &v, shown, rows)
	case raw:
		printRaw(c.Out, &v, shown, rows, !noHeader)
	default:
		printTable(c.Out, &v, shown, rows, !flat, !noHeader)
	}
	return nil
}

// A row is a device in its place in the tree.
type row struct {
	block.Device
	last     []bool // for each level: whether it is the last child there
	children []row
}

func (v *viewer) rows(devices []block.Device, children bool) []row {
	var rows []row
	for _, d := range devices {
		r := row{Device: d}
		if children {
			r.children = v.below(r)
		}
		rows = append(rows, r)
	}
	return rows
}

func (v *viewer) below(parent row) []row {
	var rows []row
	for _, d := range v.all {
		if slices.Contains(d.Parents, parent.Name) {
			rows = append(rows, row{Device: d})
		}
	}
	for i := range rows {
		rows[i].last = append(slices.Clone(parent.last), i == len(rows)-1)
		rows[i].children = v.below(rows[i])
	}
	return rows
}

func flatten(rows []row) []row {
	var all []row
	for _, r := range rows {
		all = append(append(all, r), flatten(r.children)...)
	}
	return all
}
