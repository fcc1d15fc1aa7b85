package config

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// foldRepeats merges the list entries that name the same thing. Spec 2 carries them out one
// after the other, and spec 3 refuses them.
func (l *loader) foldRepeats(root *node) {
	storage, passwd := root.Get("storage"), root.Get("passwd")
	foldList(storage.Get("files"), "path", func(earlier, later *node) {
		if later.Get("contents") != nil {
			earlier.Children = nil
		}
		overlay(earlier, later)
	})
	foldList(storage.Get("directories"), "path", overlay)
	foldList(storage.Get("links"), "path", overlay)
	foldList(passwd.Get("groups"), "name", overlay)
	foldList(passwd.Get("users"), "name", overlay)
	for _, user := range l.Items(passwd.Get("users")) {
		foldValues(user.Get("groups"))
		foldValues(user.Get("sshAuthorizedKeys"))
	}
	units := root.Get("systemd").Get("units")
	foldList(units, "name", overlay)
	for _, u := range l.Items(units) {
		foldList(u.Get("dropins"), "name", overlay)
	}
}

// foldList merges each entry of a list into the first that has the same value of a key.
func foldList(list *node, key string, merge func(earlier, later *node)) {
	if list == nil || list.Kind != document.List {
		return
	}
	first := map[string]*node{}
	list.Children = slices.DeleteFunc(list.Children, func(entry *node) bool {
		name := entry.Get(key).Value()
		earlier, repeated := first[name]
		if repeated {
			merge(earlier, entry)
		} else if name != "" {
			first[name] = entry
		}
		return repeated
	})
}

func foldValues(list *node) {
	if list == nil || list.Kind != document.List {
		return
	}
	seen := map[string]bool{}
	list.Children = slices.DeleteFunc(list.Children, func(value *node) bool {
		repeated := seen[value.Text]
		seen[value.Text] = true
		return repeated
	})
}

// overlay gives earlier the values of later. Lists are joined.
func overlay(earlier, later *node) {
	for _, field := range later.Children {
		switch {
		case field.Empty():
		case field.Kind == document.List:
			earlier.Append(field.Name, field.Children...)
		default:
			earlier.Set(field.Name, field)
		}
	}
}

// placeOnFilesystem rewrites the path of a file, directory or link that spec 2 writes to a
// named filesystem. Spec 3 reaches it through the place where the config mounts it.
func (l *loader) placeOnFilesystem(root, entry *node) {
	name := entry.Take("filesystem")
	if name.Empty() || name.Text == "root" {
		return
	}
	for _, filesystem := range l.Items(root.Get("storage").Get("filesystems")) {
		if filesystem.Get("name").Value() != name.Text {
			continue
		}
		if where := l.mountedAt(root, filesystem); where != "" && entry.Get("path") != nil {
			filesystem.Set("path", name.NewScalar(where))
			entry.Set("path", entry.Get("path").NewScalar(path.Join(where, entry.Get("path").Text)))
			return
		}
	}
	l.refuse(name, "only root, and filesystems that the config creates and has a mount unit for, can be written")
}

// mountedAt returns Where= of the config's mount unit for a filesystem, or "".
func (l *loader) mountedAt(root, filesystem *node) string {
	label, uuid := filesystem.Get("label").Value(), filesystem.Get("uuid").Value()
	names := []string{filesystem.Get("device").Value(), "/dev/disk/by-label/" + label, "LABEL=" + label, "/dev/disk/by-uuid/" + uuid, "UUID=" + uuid}
	for _, u := range l.Items(root.Get("systemd").Get("units")) {
		options, _ := unit.DeserializeOptions(strings.NewReader(u.Get("contents").Value())) // validation reports syntax errors
		mount := map[string]string{}
		for _, o := range options {
			if o.Section == "Mount" {
				mount[o.Name] = o.Value
			}
		}
		if slices.Contains(names, mount["What"]) {
			return mount["Where"]
		}
	}
	return ""
}

// upgradePartition converts a start and a size in sectors, which are taken to have 512 bytes.
func (l *loader) upgradePartition(partition *node) {
	const sectorsPerMiB = 2048
	for _, key := range []string{"start", "size"} {
		given := partition.Take(key)
		sectors := l.Int(given)
		switch {
		case given == nil:
		case sectors%sectorsPerMiB != 0:
			l.Errorf(given.At, "not a whole number of MiB; use %sMiB", key)
		default:
			setDefault(partition, key+"MiB", given.NewScalar(strconv.Itoa(sectors/sectorsPerMiB)))
		}
	}
}
