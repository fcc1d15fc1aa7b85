package config

import (
	"io/fs"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/model/standin"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// butaneHeader checks and removes the top-level keys that Ignition lacks.
func (l *loader) butaneHeader(root *node) {
	versions := []string{"1.0.0", "1.1.0", "1.2.0", "1.3.0", "1.4.0", "1.5.0", "1.6.0", "1.7.0"}
	experimental := "1.8.0-experimental"
	variant, version := root.Take("variant"), root.Take("version")
	if variant.Text == "flatcar" {
		versions, experimental = versions[:2], "1.2.0-experimental"
	}
	switch {
	case variant.Text != "fcos" && variant.Text != "flatcar":
		l.Errorf(variant.At, "not supported: use fcos or flatcar")
	case version == nil:
		l.Errorf(variant.At, "version is missing; add 'version: 1.1.0'")
	case !slices.Contains(versions, version.Text) && version.Text != experimental:
		l.Errorf(version.At, "not supported: use 1.0.0 to %s", versions[len(versions)-1])
	}
	bootDevice := root.Take("boot_device")
	if slices.Contains([]string{"x86_64", "aarch64"}, bootDevice.Get("layout").Value()) {
		bootDevice.Take("layout")
	}
	l.refuse(bootDevice.Take("layout"), "the layout is x86_64 or aarch64")
	l.bootDeviceLUKS(root, bootDevice.Take("luks"))
	l.bootDeviceMirror(root, bootDevice.Take("mirror"))
	l.refuse(bootDevice, "the keys here are layout, luks and mirror")
	l.refuse(root.Take("grub"), "the boot menu has no users or passwords")
	l.mountUnits(root)
	l.quadlets(root)
}

// expandShorthands rewrites Butane's additions to an Ignition type, and returns their keys.
func (l *loader) expandShorthands(n *node, t reflect.Type) []string {
	replace := func(shorthand, key string, value func(*node) string) {
		given := n.Take(shorthand)
		if given != nil && n.Get(key) != nil {
			l.Errorf(given.At, "conflicts with %s; keep one", n.Get(key).At.Key)
		} else if given != nil {
			n.Set(key, given.NewScalar(value(given)))
		}
	}
	switch t {
	case reflect.TypeFor[types.Resource]():
		replace("inline", "source", func(v *node) string { return dataURL(l.Text(v)) })
		replace("local", "source", func(v *node) string { return dataURL(l.local(v)) })
		return []string{"inline", "local"}
	case reflect.TypeFor[types.Unit](), reflect.TypeFor[types.Dropin]():
		replace("contents_local", "contents", l.localText)
		return []string{"contents_local"}
	case reflect.TypeFor[types.PasswdUser]():
		for _, file := range l.Items(n.Take("ssh_authorized_keys_local")) {
			n.Append("ssh_authorized_keys", file.NewScalar(l.localText(file)))
		}
		return []string{"ssh_authorized_keys_local"}
	case reflect.TypeFor[types.Filesystem]():
		return []string{"with_mount_unit"}
	case reflect.TypeFor[types.Storage]():
		for _, tree := range l.Items(n.Take("trees")) {
			l.expandTree(n, tree)
		}
		return []string{"trees"}
	}
	return nil
}

// localPath checks a path in the files directory. As in Butane, a leading slash means nothing.
func (l *loader) localPath(n *node) (string, bool) {
	name := path.Join(".", l.Text(n))
	l.usedLocal = true
	switch {
	case l.Files == nil:
		l.Errorf(n.At, "local files are not available here; embed them with 'nodectl config bundle'")
	case !fs.ValidPath(name):
		l.Errorf(n.At, "%s is outside the files directory; name a directory above it with --files-dir", name)
	default:
		return name, true
	}
	return "", false
}

func (l *loader) local(n *node) string {
	name, ok := l.localPath(n)
	if !ok {
		return ""
	}
	info, err := fs.Stat(l.Files, name)
	fits := err == nil && info.Mode().IsRegular() && info.Size() <= int64(document.MaxSize-l.content)
	if err == nil && !fits {
		l.Errorf(n.At, "cannot embed %s: local files must be regular files of %d MiB in all", name, document.MaxSize>>20)
		return ""
	}
	data, err := fs.ReadFile(l.Files, name)
	if err != nil {
		l.Errorf(n.At, "%v", err)
	}
	if err := standin.CheckNodeFile(data); err != nil {
		l.Errorf(n.At, "cannot embed %s: %v", name, err)
	}
	l.content += len(data)
	return string(data)
}

func (l *loader) localText(n *node) string { return string(document.Normalize([]byte(l.local(n)))) }

// findOrAdd returns the element of the list at a dotted path whose key has a value.
func findOrAdd(root *node, path, key string, value *node) *node {
	list := root
	for name := range strings.SplitSeq(path, ".") {
		list = list.Get(name)
	}
	if list != nil {
		for _, entry := range list.Children {
			if entry.Get(key).Value() == value.Text {
				return entry
			}
		}
	}
	entry := value.NewMap().Set(key, value)
	root.Append(path, entry)
	return entry
}
