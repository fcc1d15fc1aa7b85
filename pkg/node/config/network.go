package config

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
)

const (
	keyfileDir = "/etc/NetworkManager/system-connections"
	netplanDir = "/etc/netplan"
)

// DescribesNetwork reports whether a path is one whose content Load translates for
// systemd-networkd, or a directory that leads to one.
func DescribesNetwork(name string) bool {
	return isKeyfile(name) || isNetplan(name) || slices.Contains([]string{keyfileDir, path.Dir(keyfileDir), netplanDir}, name)
}

func isKeyfile(name string) bool { return path.Dir(name) == keyfileDir }

func isNetplan(name string) bool { return path.Dir(name) == netplanDir && path.Ext(name) == ".yaml" }

// cards returns the node's network cards, or nil offline.
func (l *loader) cards() network.Cards {
	if l.Cards == nil {
		return nil
	}
	return l.Cards()
}

// A writtenFile is a file of the config with all of its text.
type writtenFile struct {
	text string
	at   document.Position
}

// written returns the files whose paths pass a test. ok is false if one of them was not fetched.
func (c *Config) written(wanted func(string) bool) (files map[string]writtenFile, ok bool) {
	files, ok = map[string]writtenFile{}, true
	for i, f := range c.Storage.Files {
		if !wanted(f.Path) {
			continue
		}
		text := document.Normalize(slices.Concat(c.Contents[f.Path], c.Appended[f.Path]))
		files[f.Path] = writtenFile{string(text), c.At("storage.files.%d.path", i)}
		if source := f.Contents.Source; len(text) == 0 && source != nil && strings.HasPrefix(*source, "http") {
			ok = false
		}
	}
	return files, ok
}

// completeNetwork adds the files for systemd-networkd that the config's own files call for.
func (l *loader) completeNetwork(c *Config) {
	l.networkdFiles(c)
	l.keyfiles(c)
	l.netplan(c)
}

func (l *loader) networkdFiles(c *Config) {
	files, _ := c.written(func(name string) bool { return strings.HasPrefix(name, network.Dir) })
	if len(files) == 0 {
		return
	}
	texts := map[string]string{}
	for name, f := range files {
		texts[strings.TrimPrefix(name, network.Dir)] = f.text
	}
	add := network.Complete(texts, l.cards())
	for _, f := range add.Files {
		c.addNetworkFile(network.File{Name: f.Name, Text: f.Content, At: files[network.Dir+f.For].at})
	}
	for _, given := range add.Links {
		c.positions[fmt.Sprintf("storage.links.%d", len(c.Storage.Links))] = files[network.Dir+given.For].at
		link := types.Link{Node: types.Node{Path: network.Dir + given.Name}}
		link.Target = &given.Content
		c.Storage.Links = append(c.Storage.Links, link)
	}
}

func (l *loader) keyfiles(c *Config) {
	files, fetched := c.written(isKeyfile)
	if len(files) == 0 || !fetched {
		return
	}
	var list []network.Keyfile
	for _, name := range slices.Sorted(maps.Keys(files)) {
		list = append(list, network.Keyfile{Name: path.Base(name), Text: files[name].text, At: files[name].at})
	}
	l.addNetwork(c, "60-keyfile-", network.FromKeyfiles(list, l.Report))
}

// netplan merges its files as netplan does: later values win, and lists add up.
func (l *loader) netplan(c *Config) {
	files, fetched := c.written(isNetplan)
	if len(files) == 0 || !fetched {
		return
	}
	var merged *node
	for _, name := range slices.Sorted(maps.Keys(files)) {
		root := l.parseWritten(name, files[name])
		if !l.Expect(root, document.Map) {
			return
		}
		if merged != nil {
			merger{recurseLists: true, prepend: true}.maps(root, merged)
		}
		merged = root
	}
	l.addNetwork(c, "60-netplan-", network.FromCloudInit(merged, l.Report))
}

// parseWritten parses a YAML file of the config. Its positions are the file's place in the
// config, and their keys have the line within the file.
func (l *loader) parseWritten(name string, f writtenFile) *node {
	within := func(inner document.Position) document.Position {
		at := f.at
		at.Key = strings.TrimSuffix(fmt.Sprintf("%s:%d: %s", path.Base(name), inner.Line, inner.Key), ": ")
		return at
	}
	var problems document.Report
	root := document.Parse(name, []byte(f.text), &problems)
	for _, p := range problems.Errors() {
		l.Errorf(within(p.Position), "%s", p.Message)
	}
	if root != nil {
		walk(root, func(n *node) { n.At = within(n.At) })
	}
	return root
}

func (l *loader) addNetwork(c *Config, prefix string, described *network.Config) {
	if l.Failed() {
		return
	}
	for _, f := range described.Files(prefix, l.cards(), l.Report) {
		c.addNetworkFile(f)
	}
}

func (c *Config) addNetworkFile(f network.File) {
	if f.At.File != "" {
		c.positions[fmt.Sprintf("storage.files.%d", len(c.Storage.Files))] = f.At
	}
	file := types.File{Node: types.Node{Path: network.Dir + f.Name}}
	file.Contents.Source = new(dataURL(f.Text))
	c.Storage.Files = append(c.Storage.Files, file)
	c.Contents[file.Path] = []byte(f.Text)
}
