// Package swapon holds the applets swapon and swapoff, which systemd runs for swap units.
package swapon

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/applets/internal/columns"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/mount"
	"github.com/corebox-os/corebox/pkg/disk/swap"
)

type tool struct {
	call                           *cli.Call
	sources, options               []string
	all, verbose, ifExists, repair bool
}

func appendTo(list *[]string, prefix string) func(string) error {
	return func(value string) error {
		*list = append(*list, prefix+value)
		return nil
	}
}

func (t *tool) declare(example, all string) *cli.Options {
	o := t.call.Options("[DEVICE|FILE...]", example)
	o.Flag(&t.all, 'a', "all", all)
	o.Func(appendTo(&t.sources, "LABEL="), 'L', "", "LABEL", "the device with this label")
	o.Func(appendTo(&t.sources, "UUID="), 'U', "", "UUID", "the device with this UUID")
	o.Flag(&t.verbose, 'v', "verbose", "print each area")
	o.OnOperand(func(source string) { t.sources = append(t.sources, source) })
	return o
}

// Main enables swap areas, or lists them.
func Main(c *cli.Call) error {
	t, fstab := tool{call: c}, "/etc/fstab"
	var table columns.Options
	var show, summary, inBytes bool
	o := t.declare("swapon /var/swap\nswapon --show", "all swap entries of fstab, except noauto")
	o.Value(&fstab, 'T', "fstab", "FILE", "read FILE instead of /etc/fstab")
	o.Func(appendTo(&t.options, "pri="), 'p', "priority", "N", "priority, 0 to 32767")
	o.Func(appendTo(&t.options, "discard="), 'd', "discard", "[once|pages]", "discard freed pages")
	o.Func(appendTo(&t.options, ""), 'o', "options", "LIST", "options as in fstab")
	o.Flag(&t.ifExists, 'e', "ifexists", "skip devices that do not exist")
	o.Flag(&t.repair, 'f', "fixpgsz", "reformat an area that was made for another page size")
	o.Flag(&summary, 's', "summary", "print /proc/swaps")
	o.Func(func(names string) error { show, table.Names = true, names; return nil }, 0, "show", "[COLUMNS]", "list the areas in use (default)")
	o.Flag(&table.NoHeadings, 0, "noheadings", "omit the headings")
	o.Flag(&table.Raw, 0, "raw", "do not align the columns")
	o.Flag(&inBytes, 0, "bytes", "print sizes in bytes")
	if _, err := o.Parse(); err != nil {
		return err
	}
	switch active, err := swap.Active(); {
	case err != nil || summary && len(active) == 0:
		return err
	case summary:
		return c.EachInput([]string{"/proc/swaps"}, func(_ string, r io.Reader) error { _, err := io.Copy(c.Out, r); return err })
	case show || !t.all && len(t.sources) == 0:
		return list(c.Out, table, active, inBytes)
	case t.all:
		t.enableAll(fstab, active)
	}
	for _, source := range t.sources {
		t.enable(source, t.options, nil)
	}
	return nil
}

func (t *tool) enableAll(fstab string, active []swap.Area) {
	text, err := os.ReadFile(fstab)
	if err != nil && (fstab != "/etc/fstab" || !errors.Is(err, fs.ErrNotExist)) {
		t.call.Warn(cli.Cannot("read", fstab, err))
	}
	for _, e := range mount.ParseTable(string(text)) {
		if options := strings.Split(e.Options, ","); e.Type == "swap" && !slices.Contains(options, "noauto") {
			t.enable(e.Source, slices.Concat(t.options, options), active)
		}
	}
}

func (t *tool) enable(source string, options []string, skip []swap.Area) {
	path, err := mount.Resolve(source)
	if slices.ContainsFunc(skip, func(a swap.Area) bool { return a.Is(path) }) {
		return
	}
	if err == nil {
		_, err = os.Stat(path)
	}
	if errors.Is(err, fs.ErrNotExist) && (t.ifExists || slices.Contains(options, "nofail")) {
		return
	}
	if err == nil && t.repair {
		err = swap.FixPageSize(path)
	}
	if err == nil {
		err = swap.On(path, strings.Join(options, ","))
	}
	t.report("enable", source, err)
}

func (t *tool) report(verb, source string, err error) {
	if err == nil && t.verbose {
		_, err = fmt.Fprintln(t.call.Out, t.call.Name, source)
	}
	if err != nil {
		t.call.Warn(cli.Cannot(verb, source, err))
	}
}

func list(w io.Writer, table columns.Options, areas []swap.Area, inBytes bool) error {
	size := func(n uint64) string {
		if inBytes {
			return strconv.FormatUint(n, 10)
		}
		scaled, units := float64(n), "BKMGTPE"
		for scaled >= 1024 {
			scaled, units = scaled/1024, units[1:]
		}
		return strings.TrimSuffix(fmt.Sprintf("%.1f", scaled), ".0") + units[:1]
	}
	rows := lists.Map(areas, func(a swap.Area) []string {
		return []string{a.Path, a.Type, size(a.Size), size(a.Used), strconv.Itoa(a.Priority)}
	})
	return table.Print(w, []columns.Column{
		{Name: "NAME"}, {Name: "TYPE"}, {Name: "SIZE", Right: true}, {Name: "USED", Right: true}, {Name: "PRIO", Right: true},
	}, rows)
}

// Off disables swap areas.
func Off(c *cli.Call) error {
	t := tool{call: c}
	if _, err := t.declare("swapoff -a", "all areas in use").Parse(); err != nil {
		return err
	}
	if !t.all && len(t.sources) == 0 {
		return cli.Usagef("missing swap area; name one, or use -a")
	}
	for _, source := range t.sources {
		path, err := mount.Resolve(source)
		if err == nil {
			err = swap.Off(path)
		}
		t.report("disable", source, err)
	}
	if !t.all {
		return nil
	}
	active, err := swap.Active()
	for _, a := range active {
		t.report("disable", a.Path, swap.Off(a.Path))
	}
	return err
}
