package config

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// ignitionHeader checks and removes the version. Each 3.x spec is a subset of the next, so
// one set of types reads them all.
func (l *loader) ignitionHeader(root *node) {
	version := root.Get("ignition").Take("version")
	switch version.Text {
	case "3.0.0", "3.1.0", "3.2.0", "3.3.0", "3.4.0", "3.5.0", "3.6.0":
	case "2.0.0", "2.1.0", "2.2.0", "2.3.0", "2.4.0":
		l.upgradeSpec2(root)
	default:
		l.Errorf(version.At, "not supported: use 2.0.0 to 2.4.0, or 3.0.0 to 3.6.0")
	}
}

// upgradeSpec2 rewrites a 2.x config as 3.x.
func (l *loader) upgradeSpec2(root *node) {
	references := root.Get("ignition").Get("config")
	references.Set("merge", references.Take("append"))
	storage := root.Get("storage")
	files := l.Items(storage.Get("files"))
	for _, filesystem := range l.Items(storage.Get("filesystems")) {
		l.refuse(filesystem.Take("path"), "use a mount unit")
		l.flatten(filesystem, "mount")
		l.flatten(filesystem, "create")
		filesystem.Set("wipeFilesystem", filesystem.Take("force"))
	}
	for _, entry := range slices.Concat(files, l.Items(storage.Get("directories")), l.Items(storage.Get("links"))) {
		l.placeOnFilesystem(root, entry)
	}
	for _, disk := range l.Items(storage.Get("disks")) {
		for _, partition := range l.Items(disk.Get("partitions")) {
			l.upgradePartition(partition)
		}
	}
	for _, file := range files {
		if file.Get("contents").Get("source").Value() == "" {
			file.Set("contents", inline(file, ""))
		}
		appends := l.Bool(file.Take("append"))
		if appends {
			file.Append("append", file.Take("contents"))
		} else if file.Get("overwrite") == nil {
			file.Set("overwrite", file.NewScalar("true"))
		}
	}
	for _, unit := range l.Items(root.Get("systemd").Get("units")) {
		enable := unit.Take("enable")
		if l.Bool(enable) && unit.Get("enabled") == nil {
			unit.Set("enabled", enable)
		}
	}
	for _, user := range l.Items(root.Get("passwd").Get("users")) {
		l.flatten(user, "create")
	}
	for _, filesystem := range l.Items(storage.Get("filesystems")) {
		filesystem.Take("name") // only files refer to it
	}
	networkd := root.Take("networkd")
	if l.Expect(networkd, document.Map) {
		l.onlyKeys(networkd, "units")
		for _, unit := range l.Items(networkd.Get("units")) {
			l.onlyKeys(unit, "name", "contents", "dropins")
			l.networkUnit(root, unit, "contents", "dropins")
		}
	}
	l.foldRepeats(root)
}

// flatten moves the keys of a nested map into its parent.
func (l *loader) flatten(n *node, key string) {
	nested := n.Take(key)
	if l.Expect(nested, document.Map) {
		for _, field := range nested.Children {
			n.Set(field.Name, field)
		}
	}
}

// networkUnit turns a unit of systemd-networkd into files, given its format's keys.
func (l *loader) networkUnit(root, unit *node, contents, dropins string) {
	add := func(dir string, n *node) string {
		name := l.Text(n.Get("name"))
		if name == "" || strings.Contains(name, "/") {
			l.Errorf(n.At, "name must be a file name")
		} else if text := n.Get(contents); text != nil {
			addFile(root, text, dir+name, l.Text(text))
		}
		return dir + name
	}
	path := add("/etc/systemd/network/", unit)
	for _, dropin := range l.Items(unit.Get(dropins)) {
		l.onlyKeys(dropin, "name", contents)
		add(path+".d/", dropin)
	}
}

// addFile adds a file, attributed to the node from, to an Ignition tree.
func addFile(root, from *node, path, text string) *node {
	file := from.NewMap().Set("path", from.NewScalar(path)).Set("overwrite", from.NewScalar("true")).Set("contents", inline(from, text))
	root.Append("storage.files", file)
	return file
}

// addLink is addFile for a symbolic link.
func addLink(root, from *node, path, target string) {
	findOrAdd(root, "storage.links", "path", from.NewScalar(path)).Set("overwrite", from.NewScalar("true")).Set("target", from.NewScalar(target))
}

func inline(from *node, text string) *node {
	return from.NewMap().Set("source", from.NewScalar(dataURL(text)))
}
