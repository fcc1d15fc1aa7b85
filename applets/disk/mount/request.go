package mount

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/disk/mount"
)

// options as one string, those with a letter of their own first, so that -o can still
// say otherwise.
func (p *options) joined(fromTable string) string {
	var all []string
	for _, letter := range []struct {
		given bool
		name  string
	}{{p.readOnly, "ro"}, {p.bind, "bind"}, {p.rbind, "rbind"}, {p.move, "move"}, {p.mkdir, "x-mount.mkdir"}} {
		if letter.given {
			all = append(all, letter.name)
		}
	}
	if fromTable != "" {
		all = append([]string{fromTable}, all...)
	}
	return strings.Join(append(all, p.list...), ",")
}

// request turns the operands into what to mount. A single one is looked up in fstab, and
// for a remount also among what is mounted.
func (p *options) request(operands []string) (mount.Request, error) {
	switch {
	case p.label != "":
		operands = append([]string{"LABEL=" + p.label}, operands...)
	case p.uuid != "":
		operands = append([]string{"UUID=" + p.uuid}, operands...)
	}
	given := mount.ParseOptions(p.joined(""))
	if len(operands) == 2 {
		return mount.Request{Source: operands[0], Target: operands[1], Type: p.kind, Options: given, WriteOrFail: p.writable}, nil
	}
	name := operands[0]
	if len(given.Propagation) > 0 && given.Flags == 0 {
		return mount.Request{Target: name, Options: given}, nil
	}
	table, err := p.readTable()
	if err != nil {
		return mount.Request{}, err
	}
	if entry, ok := find(table, name); ok {
		return p.fromTable(entry), nil
	}
	if given.Flags&unix.MS_REMOUNT == 0 {
		return mount.Request{}, fmt.Errorf("cannot find %s in %s: name both a source and a directory", name, p.fstab)
	}
	mounts, err := mounted()
	if err != nil {
		return mount.Request{}, err
	}
	entry, ok := find(mounts, name)
	if !ok {
		return mount.Request{}, fmt.Errorf("cannot remount %s: it is not mounted", name)
	}
	request := p.fromTable(entry)
	request.Options.Data = given.Data // the file system keeps its own options by itself
	return request, nil
}

// find looks for a mount point or a source as it was typed, then for what the path
// really is.
func find(table []mount.Entry, name string) (mount.Entry, bool) {
	if e, ok := findExact(table, name); ok {
		return e, true
	}
	real, err := filepath.EvalSymlinks(name)
	if err != nil {
		return mount.Entry{}, false
	}
	if real, err = filepath.Abs(real); err != nil {
		return mount.Entry{}, false
	}
	return findExact(table, real)
}

// findExact prefers mount points to sources; the last one hides the others.
func findExact(table []mount.Entry, name string) (found mount.Entry, ok bool) {
	if len(name) > 1 {
		name = strings.TrimRight(name, "/")
	}
	for _, e := range table {
		if e.Target == name || e.Source == name && found.Target != name {
			found, ok = e, true
		}
	}
	return found, ok
}

func (p *options) fromTable(e mount.Entry) mount.Request {
	kind := cmp.Or(p.kind, e.Type)
	return mount.Request{
		Source: e.Source, Target: e.Target, Type: kind,
		Options: mount.ParseOptions(p.joined(e.Options)), WriteOrFail: p.writable,
	}
}

func (p *options) readTable() ([]mount.Entry, error) {
	text, err := os.ReadFile(p.fstab)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil // a node needs none
	}
	if err != nil {
		return nil, cli.Cannot("read", p.fstab, err)
	}
	return mount.ParseTable(string(text)), nil
}

// mountAll mounts what fstab lists for every boot and is not there yet.
func (p *options) mountAll(c *cli.Call) error {
	table, err := p.readTable()
	if err != nil {
		return cli.ExitWith(exitWrongCall, err)
	}
	mounts, err := mounted()
	if err != nil {
		return err
	}
	good, bad := 0, 0
	for _, e := range table {
		r := p.fromTable(e)
		if e.Type == "swap" || e.Target == "none" || r.Options.Has("noauto") || !ofType(p.kind, e.Type) {
			continue
		}
		target, _ := filepath.EvalSymlinks(e.Target) // /opt is a link; nothing is mounted on what is missing
		if slices.ContainsFunc(mounts, func(m mount.Entry) bool { return m.Target == e.Target || m.Target == target }) {
			continue
		}
		r.Type = e.Type
		err := p.mount(c, r)
		if err != nil && r.Options.Has("nofail") && errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			c.Warn(err)
			bad++
		} else {
			good++
		}
	}
	switch {
	case bad > 0 && good > 0:
		return cli.Exit(exitSome)
	case bad > 0:
		return cli.Exit(exitFailed)
	}
	return nil
}
