package findmnt

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/block"
)

// A view says how mounts are printed.
type view struct {
	columns                                  []string
	noHeader, list, raw, json, noRoot, bytes bool
}

func allColumns() []string {
	return strings.Fields("TARGET SOURCE FSTYPE OPTIONS VFS-OPTIONS FS-OPTIONS FSROOT MAJ:MIN LABEL UUID SIZE USED AVAIL")
}

func (v *view) choose(text string) error {
	const standard = "TARGET,SOURCE,FSTYPE,OPTIONS"
	if more, adds := strings.CutPrefix(text, "+"); adds {
		text = standard + "," + more
	}
	v.columns = strings.Split(strings.ToUpper(cmp.Or(text, standard)), ",")
	for _, name := range v.columns {
		if !slices.Contains(allColumns(), name) {
			return cli.Usagef("unknown column %s; see 'findmnt --help'", name)
		}
	}
	return nil
}

func (v view) cell(m mountinfo.Mount, column string) string {
	switch column {
	case "TARGET":
		return m.Path
	case "SOURCE":
		if m.Root == "/" || v.noRoot {
			return m.Source
		}
		return m.Source + "[" + m.Root + "]"
	case "FSTYPE":
		return m.Type
	case "OPTIONS":
		return options(m)
	case "VFS-OPTIONS":
		return m.Options
	case "FS-OPTIONS":
		return m.SuperOptions
	case "FSROOT":
		return m.Root
	case "MAJ:MIN":
		return fmt.Sprintf("%d:%d", unix.Major(m.Device), unix.Minor(m.Device))
	case "LABEL":
		return content(m).Label
	case "UUID":
		return content(m).UUID
	}
	var stat unix.Statfs_t
	if unix.Statfs(m.Path, &stat) != nil {
		return ""
	}
	blocks := map[string]uint64{"SIZE": stat.Blocks, "USED": stat.Blocks - stat.Bfree, "AVAIL": stat.Bavail}[column]
	if v.bytes {
		return strconv.FormatUint(blocks*uint64(stat.Bsize), 10)
	}
	return size.Human(blocks * uint64(stat.Bsize))
}

// options joins those of the mount and of the file system. Either can make it read-only.
func options(m mountinfo.Mount) string {
	own, shared := strings.Split(m.Options, ","), strings.Split(m.SuperOptions, ",")
	if shared[0] == "ro" {
		own[0] = "ro"
	}
	return strings.Join(append(own, shared[1:]...), ",")
}

// content is empty without a device, or without permission to read it.
func content(m mountinfo.Mount) (found blkid.Content) {
	if strings.HasPrefix(m.Source, "/dev/") {
		found, _ = block.Device{Path: m.Source}.Content()
	}
	return found
}

// children returns the mounts directly below one. For nil, it returns those whose parent is not listed.
func (v view) children(mounts []mountinfo.Mount, parent *mountinfo.Mount) []mountinfo.Mount {
	return slices.DeleteFunc(slices.Clone(mounts), func(m mountinfo.Mount) bool {
		hasParent := !v.list && slices.ContainsFunc(mounts, func(p mountinfo.Mount) bool { return p.ID == m.Parent && p.ID != m.ID })
		if parent == nil {
			return hasParent
		}
		return !hasParent || m.Parent != parent.ID
	})
}

func (v view) print(out *bufio.Writer, mounts []mountinfo.Mount) error {
	if v.json {
		_, err := fmt.Fprintf(out, "{\"filesystems\": %s}\n", v.objects(mounts, nil))
		return err
	}
	rows := v.rows(mounts, nil, "")
	if !v.noHeader {
		rows = slices.Insert(rows, 0, v.columns)
	}
	widths := make([]int, len(v.columns))
	for _, row := range rows {
		for i, cell := range row[:len(row)-1] {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	if v.raw {
		clear(widths)
	}
	for _, row := range rows {
		var cells []string
		for i, cell := range row {
			cells = append(cells, fmt.Sprintf("%-*s", widths[i], cell))
		}
		if _, err := fmt.Fprintln(out, strings.Join(cells, " ")); err != nil {
			return err
		}
	}
	return nil
}

func (v view) rows(mounts []mountinfo.Mount, parent *mountinfo.Mount, indent string) (rows [][]string) {
	escape := strings.NewReplacer("\n", `\x0a`, "\t", `\x09`)
	if v.raw {
		escape = strings.NewReplacer("\n", `\x0a`, "\t", `\x09`, " ", `\x20`, `\`, `\x5c`)
	}
	level := v.children(mounts, parent)
	for i, m := range level {
		branch, below := "|-", "| "
		if parent == nil {
			branch, below = "", ""
		} else if i == len(level)-1 {
			branch, below = "`-", "  "
		}
		var row []string
		for _, column := range v.columns {
			cell := escape.Replace(v.cell(m, column))
			if column == "TARGET" {
				cell = indent + branch + cell
			}
			row = append(row, cell)
		}
		rows = append(append(rows, row), v.rows(mounts, &m, indent+below)...)
	}
	return rows
}

// objects returns a JSON array whose objects keep the order of the columns.
func (v view) objects(mounts []mountinfo.Mount, parent *mountinfo.Mount) string {
	var objects []string
	for _, m := range v.children(mounts, parent) {
		var fields []string
		for _, column := range v.columns {
			cell := v.cell(m, column)
			value, _ := json.Marshal(cell) // a string always marshals
			if cell == "" {
				value = []byte("null")
			} else if v.bytes && slices.Contains([]string{"SIZE", "USED", "AVAIL"}, column) {
				value = []byte(cell)
			}
			fields = append(fields, fmt.Sprintf("%q: %s", strings.ToLower(column), value))
		}
		if below := v.objects(mounts, &m); below != "[]" {
			fields = append(fields, `"children": `+below)
		}
		objects = append(objects, "{"+strings.Join(fields, ", ")+"}")
	}
	return "[" + strings.Join(objects, ", ") + "]"
}
