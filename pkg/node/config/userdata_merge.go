package config

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// userData translates what cloud-init would process. All cloud-configs and scripts become one
// config. Butane and Ignition parts are merged over that: platforms generate a cloud-config
// whether or not the owner has written one.
func (l *loader) userData(name string, text []byte) *Config {
	l.Files = nil // a bundle could not stand for the whole
	parts := l.split(part{name: name, text: text}, 0)
	start := document.Start(name)
	// Merged with other documents, a script needs a file of its own.
	alone := len(parts) == 1 && l.documents <= 1
	if alone && parts[0].format == formatScript && !parts[0].vendor {
		return l.fromTree(name, userScript(start, scriptText(parts[0])))
	}
	var user, vendor bundle
	for _, p := range parts {
		if p.vendor {
			vendor.add(l, p)
		} else {
			user.add(l, p)
		}
	}
	if enabled := user.settings.Get("vendor_data").Get("enabled"); enabled != nil && !l.Bool(enabled) {
		vendor = bundle{}
	}
	if user.settings == nil && len(user.others) > 0 {
		vendor = bundle{others: vendor.others} // Ignition does not read it, and its users do not expect it
	}
	settings := cmp.Or(user.settings, &node{At: start, Kind: document.Map})
	if vendor.settings != nil {
		l.dropUnsupported(vendor.settings)
		merger{}.maps(settings, vendor.settings)
	}
	root := l.cloudConfig(settings, scripts{slices.Concat(vendor.once, user.once), slices.Concat(vendor.everyBoot, user.everyBoot)})
	for _, url := range slices.Concat(vendor.includes, user.includes) {
		root.Append("ignition.config.merge", url.NewMap().Set("source", url))
	}
	c := l.fromTree(name, root)
	for _, p := range slices.Concat(vendor.others, user.others) {
		l.documents++
		c = mergeConfigs(c, l.parse(p.name, p.text))
	}
	return c
}

func (l *loader) fromTree(name string, root *node) *Config {
	c := emptyConfig(name)
	decoder{loader: l, config: c}.decodeConfig(root)
	l.validate(c)
	return c
}

// A bundle sorts the parts of user data, or of vendor data.
type bundle struct {
	scripts
	settings *node // all cloud-configs, merged
	includes []*node
	others   []part
}

func (b *bundle) add(l *loader, p part) {
	start := &node{At: document.Start(p.name)}
	switch p.format {
	case formatScript:
		b.once = append(b.once, start.NewScalar(scriptText(p)))
	case formatBootScript:
		b.everyBoot = append(b.everyBoot, start.NewScalar(scriptText(p)))
	case formatInclude:
		for i, line := range strings.Split(string(p.text), "\n") {
			start.At.Line = i + 1
			if url := strings.TrimSpace(strings.TrimPrefix(line, "#include ")); url != "" && url[0] != '#' {
				b.includes = append(b.includes, start.NewScalar(url))
			}
		}
	case formatCloudConfig:
		b.addSettings(l, p)
	default:
		b.others = append(b.others, p)
	}
}

func scriptText(p part) string {
	text := bytes.TrimSpace(bytes.TrimPrefix(bytes.TrimSpace(p.text), []byte("#cloud-boothook")))
	if !bytes.HasPrefix(text, []byte("#!")) {
		return "#!/bin/sh\n" + string(text) + "\n"
	}
	return string(text) + "\n"
}

func (b *bundle) addSettings(l *loader, p part) {
	root := document.Parse(p.name, p.text, l.Report)
	if !l.Expect(root, document.Map) {
		return
	}
	cloud{loader: l}.underscores(root)
	how := mergerFor(cmp.Or(root.Take("merge_how"), root.Take("merge_type"), root.NewScalar(p.merge)))
	if b.settings == nil {
		b.settings = root
		return
	}
	for _, n := range root.Children {
		if old := b.settings.Get(n.Name); how.implicit && old != nil && old.Kind >= document.List {
			l.Warnf(n.At, "replaces what %s gives, as in cloud-init; to add to it, set the merge type list(append)+dict(no_replace,recurse_list)", old.At.File)
		}
	}
	how.maps(b.settings, root)
}

// dropUnsupported removes each key of vendor data that a node cannot carry out, with a warning.
// The owner often cannot change vendor data, which is written for other systems.
func (l *loader) dropUnsupported(settings *node) {
	failed := func() []document.Problem {
		trial := &loader{Report: new(document.Report), Options: Options{Cards: l.Cards}}
		trial.fromTree("", trial.cloudConfig(clone(settings), scripts{}))
		return trial.Errors()
	}
	for _, problem := range failed() {
		key, _, _ := strings.Cut(problem.Key, ".")
		n := settings.Take(strings.ReplaceAll(key, "-", "_"))
		if n != nil {
			l.Warnf(n.At, "left out of the vendor data: %s", problem.Message)
		}
	}
}

func clone(n *node) *node {
	c := *n
	c.Children = lists.Map(n.Children, clone)
	return &c
}

// A merger is one of cloud-init's rules for adding a cloud-config to the earlier ones. The zero
// value keeps what is there, and adds the keys that maps lack.
type merger struct {
	implicit     bool // nobody has chosen it
	replace      bool // a key's new value replaces the old one
	recurseLists bool
	append       bool
	prepend      bool
}

// mergerFor reads list(append)+dict(no_replace,recurse_list), or the same as a list of maps.
func mergerFor(n *node) merger {
	text := n.Text
	for _, entry := range n.Children {
		text += entry.Get("name").Value() + "("
		for _, setting := range oneOrMore(entry.Get("settings")) {
			text += setting.Text + ","
		}
		text += ")+"
	}
	if strings.TrimSpace(text) == "" {
		return merger{implicit: true, replace: true}
	}
	var m merger
	for rule := range strings.SplitSeq(strings.NewReplacer(" ", "", "-", "_", ")", "").Replace(strings.ToLower(text)), "+") {
		kind, list, _ := strings.Cut(rule, "(")
		has := func(setting string) bool { return slices.Contains(strings.Split(list, ","), setting) }
		switch kind {
		case "dict":
			m.replace, m.recurseLists = has("replace"), has("recurse_list") || has("recurse_array")
		case "list":
			m.append, m.prepend = has("append"), has("prepend")
		}
	}
	return m
}

func (m merger) maps(into, from *node) {
	for _, n := range from.Children {
		old := into.Get(n.Name)
		if old == nil || m.replace {
			into.Set(n.Name, n)
			continue
		}
		bothLists := old.Kind == document.List && n.Kind == document.List
		switch {
		case old.Kind == document.Map && n.Kind == document.Map:
			m.maps(old, n)
		case !bothLists || !m.recurseLists:
		case m.append:
			old.Children = slices.Concat(old.Children, n.Children)
		case m.prepend:
			old.Children = slices.Concat(n.Children, old.Children)
		default: // element by element
			copy(old.Children, n.Children)
		}
	}
}
