package config

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"

	ignerrors "github.com/coreos/ignition/v2/config/shared/errors"
	"github.com/coreos/ignition/v2/config/validate"
	vpath "github.com/coreos/vcontext/path"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// A decoder fills Ignition's types from a tree. Unlike encoding/json it records positions,
// and goes on after an error.
type decoder struct {
	*loader
	config *Config
	butane bool // keys are in snake_case, and there are shorthands
}

func (d decoder) decodeConfig(root *node) {
	d.decode(root, reflect.ValueOf(&d.config.Config).Elem(), "")
}

// refuse reports a feature that corebox cannot carry out, if the document uses it.
func (l *loader) refuse(n *node, hint string) {
	if asksForSomething(n) {
		l.Errorf(n.At, "not supported: %s", hint)
	}
}

// asksForSomething is false for the empty sections that generators write.
func asksForSomething(n *node) bool {
	if n != nil && n.Kind == document.Map {
		return slices.ContainsFunc(n.Children, asksForSomething)
	}
	return !n.Empty()
}

func (d decoder) decode(n *node, v reflect.Value, path string) {
	d.config.positions[strings.TrimPrefix(path, ".")] = n.At
	if n.Kind == document.Null {
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		d.decode(n, v.Elem(), path)
	case reflect.String:
		v.SetString(d.Text(n))
	case reflect.Bool:
		v.SetBool(d.Bool(n))
	case reflect.Int:
		if n.Name == "mode" {
			v.SetInt(int64(d.mode(n)))
		} else {
			v.SetInt(int64(d.Int(n)))
		}
	case reflect.Slice:
		for i, item := range d.Items(n) {
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
			d.decode(item, v.Index(i), path+"."+strconv.Itoa(i))
		}
	case reflect.Struct:
		if d.Expect(n, document.Map) {
			d.decodeStruct(n, v, path)
		}
	}
}

func (d decoder) decodeStruct(n *node, v reflect.Value, path string) {
	var known []string
	if d.butane {
		known = d.expandShorthands(n, v.Type())
	}
	for _, field := range reflect.VisibleFields(v.Type()) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "" {
			continue
		}
		known = append(known, d.spell(name))
		if !d.butane {
			fixCase(n, name)
		}
		if child := n.Get(d.spell(name)); child != nil {
			d.decode(child, v.FieldByIndex(field.Index), path+"."+name)
		}
	}
	d.onlyKeys(n, known...)
}

// fixCase corrects a key that differs from name only in case, as Ignition's JSON decoder does.
func fixCase(n *node, name string) {
	for _, child := range n.Children {
		if strings.EqualFold(child.Name, name) && n.Get(name) == nil {
			child.Name = name
		}
	}
}

// spell returns an Ignition key as this document's format spells it.
func (d decoder) spell(key string) string {
	if !d.butane {
		return key
	}
	var snake []rune
	for _, r := range strings.Replace(key, "MiB", "Mib", 1) {
		if unicode.IsUpper(r) {
			snake = append(snake, '_')
		}
		snake = append(snake, unicode.ToLower(r))
	}
	return string(snake)
}

// onlyKeys reports the other keys of a map. A key that begins with x- is a place for anchors.
func (l *loader) onlyKeys(n *node, known ...string) {
	for _, child := range n.Children {
		if slices.Contains(known, child.Name) || strings.HasPrefix(child.At.Key, "x-") {
			continue
		}
		var names cli.Table
		for _, name := range known {
			names = append(names, cli.Applet{Name: name})
		}
		if near := names.Nearest(child.Name[:min(len(child.Name), 64)]); near != "" {
			l.Errorf(child.At, "unknown key; did you mean %s?", near)
		} else {
			l.Errorf(child.At, "unknown or unsupported key; the keys here are %s", strings.Join(known, ", "))
		}
	}
}

// mode reads a file mode. A quoted one is octal. A bare 644 is decimal by the rules of both
// YAML and JSON, and is refused because nobody means --w----r-T.
func (l *loader) mode(n *node) int {
	octal, err := strconv.ParseUint(n.Text, 8, 12)
	if err == nil && n.Kind == document.String {
		if decimal, _ := strconv.Atoi(n.Text); n.Text[0] != '0' && plausible(decimal) && !plausible(int(octal)) {
			l.Errorf(n.At, "a quoted mode is octal; write '%#o', or '%#o' if you mean that", decimal, octal)
		}
		return int(octal)
	}
	mode := l.Int(n)
	if err == nil && !plausible(mode) && plausible(int(octal)) {
		l.Errorf(n.At, "%d is decimal and means %#o; write %#o in YAML, or %d in JSON", mode, mode, octal, octal)
	}
	return mode
}

// plausible reports whether a mode gives the owner at least the group's rights and the group
// at least everybody's, and lets nobody write who cannot read.
func plausible(mode int) bool {
	owner, group, other := mode>>6&7, mode>>3&7, mode&7
	return owner >= 4 && group&^owner == 0 && other&^group == 0 && group&6 != 2 && other&6 != 2
}

func (l *loader) validate(c *Config) {
	for _, entry := range validate.ValidateWithContext(c.Config, nil).Entries {
		switch at := c.At("%s", dotted(entry.Context)); {
		case l.FailedAt(at):
		case entry.Message == ignerrors.ErrModeSpecialBits.Error(): // applied, as in spec 3.6
		case entry.Kind.IsFatal():
			l.Errorf(at, "%s", entry.Message)
		default:
			l.Warnf(at, "%s", entry.Message)
		}
	}
}

func dotted(path vpath.ContextPath) string { return strings.TrimLeft(path.String(), "$.") }
