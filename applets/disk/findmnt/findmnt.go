// Package findmnt is the applet findmnt.
package findmnt

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/disk/block"
)

// A query selects mounts. Its parts may be empty.
type query struct {
	source, mountPoint, target string
	types                      []string
	firstOnly, submounts       bool
}

// Main lists the mounts that match, and fails if there is none.
func Main(c *cli.Call) error {
	var q query
	var v view
	var columns string
	o := c.Options("[DEVICE|MOUNTPOINT]", "findmnt\nfindmnt -no SOURCE -T /var/lib")
	o.Value(&q.source, 'S', "source", "DEVICE", "mounts of this device, LABEL= or UUID=")
	o.Value(&q.mountPoint, 'M', "mountpoint", "DIR", "mounts at this directory")
	o.Value(&q.target, 'T', "target", "PATH", "the mount that holds this path")
	o.Value(&q.types, 't', "types", "TYPE,...", "mounts of these file system types or, after no, of all others")
	o.Flag(&q.firstOnly, 'f', "first-only", "only the first match")
	o.Flag(&q.submounts, 'R', "submounts", "also the mounts below each match")
	o.Value(&columns, 'o', "output", "COLUMN,...", "output columns: "+strings.Join(allColumns(), " "))
	o.Flag(&v.noHeader, 'n', "noheadings", "omit the headings")
	o.Flag(&v.list, 'l', "list", "a list, not a tree")
	o.Flag(&v.raw, 'r', "raw", "raw output, for scripts")
	o.Flag(&v.json, 'J', "json", "print JSON")
	o.Flag(&v.noRoot, 'v', "nofsroot", "omit the [/directory] of a bind mount")
	o.Flag(&v.bytes, 'b', "bytes", "sizes in bytes")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) > 1 {
		return cli.Usagef("expected one device or mount point")
	}
	if err := v.choose(columns); err != nil {
		return err
	}
	all, err := mountinfo.Self()
	if err != nil {
		return err
	}
	found := q.find(all, strings.Join(operands, ""))
	if len(found) == 0 {
		return cli.Exit(cli.ExitFailure)
	}
	searches := len(operands) > 0 || q.source+q.mountPoint+q.target != "" || q.firstOnly
	listed := searches && !q.submounts
	v.list = v.list || v.raw || listed
	return v.print(c.Out, found)
}

func (q query) find(all []mountinfo.Mount, either string) (found []mountinfo.Mount) {
	if q.target != "" {
		q.mountPoint = holder(all, q.target)
		if q.mountPoint == "" {
			return nil
		}
	}
	for _, m := range all {
		named := either == "" || isAt(m, either) || isOf(m, either)
		placed := q.mountPoint == "" || isAt(m, q.mountPoint)
		sourced := q.source == "" || isOf(m, q.source)
		if named && placed && sourced && q.hasType(m.Type) {
			found = append(found, m)
		}
	}
	if q.firstOnly {
		found = found[:min(len(found), 1)]
	}
	for i := 0; q.submounts && i < len(found); i++ {
		for _, m := range all {
			if m.Parent == found[i].ID && !slices.Contains(found, m) {
				found = append(found, m)
			}
		}
	}
	return found
}

func (q query) hasType(kind string) bool {
	if len(q.types) == 0 {
		return true
	}
	if strings.HasPrefix(q.types[0], "no") {
		return !slices.Contains(q.types, "no"+kind) && !slices.Contains(q.types, kind)
	}
	return slices.Contains(q.types, kind)
}

// resolve returns "" for a path that does not exist.
func resolve(path string) string {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return ""
	}
	resolved, _ := filepath.EvalSymlinks(absolute)
	return resolved
}

// holder returns the mount point above a path, or "" if the path does not exist.
func holder(all []mountinfo.Mount, path string) string {
	dir := resolve(path)
	for dir != "" && dir != "/" && !slices.ContainsFunc(all, func(m mountinfo.Mount) bool { return m.Path == dir }) {
		dir = filepath.Dir(dir)
	}
	return dir
}

func isAt(m mountinfo.Mount, dir string) bool { return m.Path == dir || m.Path == resolve(dir) }

func isOf(m mountinfo.Mount, device string) bool {
	if tag, value, isTag := strings.Cut(device, "="); isTag && strings.HasPrefix(m.Source, "/dev/") {
		device, _ = block.Host().Find(tag, value) // "" matches nothing
	}
	sameDevice := strings.HasPrefix(m.Source, "/dev/") && device != "" && resolve(device) != "" && resolve(m.Source) == resolve(device)
	return m.Source == device || sameDevice
}
