package network

import (
	"maps"
	"path"
	"slices"
	"strings"

	systemd "github.com/coreos/go-systemd/v22/unit"
)

// Additions are what makes the networkd files that a config writes work as on the systems that
// they were written for. All names are relative to Dir.
type Additions struct {
	Files []Addition // whose Content is text
	Links []Addition // whose Content is the target
}

// An Addition is a file or a symbolic link that a written file needs.
type Addition struct{ Name, Content, For string }

const (
	// earlyPrefix sorts just before a platform's files, which begin with 70.
	earlyPrefix = "69-config-"
	// fallbackPrefix sorts between those and DefaultFile.
	fallbackPrefix = "79-config-"
)

// Complete returns the additions for a config's files in Dir, given by their relative names:
//
//   - A file that matches Name=eth0, or eth* and so on, gets a drop-in with the name of the card
//     that this stands for. Nothing is renamed.
//   - A file such as static.network sorts after a platform's files and DefaultFile, and would
//     never apply. It gets a second name that sorts before.
func Complete(written map[string]string, cards Cards) (add Additions) {
	names := slices.Sorted(maps.Keys(written))
	var defined []string // the interface names that the config itself gives
	inDir := map[string][]string{}
	for _, name := range names {
		defined = append(defined, slices.Concat(values(written[name], "Link", "Name"), values(written[name], "NetDev", "Name"))...)
		inDir[path.Dir(name)] = append(inDir[path.Dir(name)], name)
	}
	for _, name := range names {
		if path.Ext(name) != ".network" || strings.Contains(name, "/") {
			continue
		}
		text := written[name]
		hasDropIns := false
		for _, dropIn := range inDir[name+".d"] {
			text, hasDropIns = text+"\n"+written[dropIn], true
		}
		if lines := aliasLines(values(text, "Match", "Name"), defined, cards); lines != "" {
			add.Files = append(add.Files, Addition{name + ".d/zz-card-names.conf", "[Match]\n" + lines, name})
			hasDropIns = true
		}
		prefix, lastInPlace := earlyPrefix, earlyPrefix
		if isFallback(text) {
			prefix, lastInPlace = fallbackPrefix, DefaultFile
		}
		if name <= lastInPlace {
			continue
		}
		add.Links = append(add.Links, Addition{prefix + name, name, name})
		if hasDropIns {
			add.Links = append(add.Links, Addition{prefix + name + ".d", name + ".d", name})
		}
	}
	return add
}

// isFallback reports whether a .network file is a default for whatever cards there are. That
// must not take a card's static address from it.
func isFallback(text string) bool {
	has := func(section, key string) bool { return len(values(text, section, key)) > 0 }
	byName := has("Match", "Name") && !strings.ContainsAny(strings.Join(values(text, "Match", "Name"), " "), "*?[!")
	byAddress := has("Match", "MACAddress") || has("Match", "PermanentMACAddress")
	static := has("Network", "Address") || has("Address", "Address")
	port := has("Network", "Bond") || has("Network", "Bridge")
	return !byName && !byAddress && !static && !port
}

// aliasLines returns a Name= line for each card that a list of patterns means by its alias.
func aliasLines(lists, defined []string, cards Cards) (lines string) {
	for _, list := range lists {
		patterns, negated := strings.CutPrefix(list, "!")
		for pattern := range strings.FieldsSeq(patterns) {
			if globMatches(pattern, defined...) {
				continue
			}
			for _, name := range cards.aliased(pattern) {
				if negated {
					name = "!" + name
				}
				lines += "Name=" + name + "\n"
			}
		}
	}
	return lines
}

// values returns the assignments to a key since the last empty one.
func values(text, section, key string) (list []string) {
	options, _ := systemd.DeserializeOptions(strings.NewReader(text)) // networkd reports syntax errors
	for _, o := range options {
		switch {
		case o.Section != section || o.Name != key:
		case o.Value == "":
			list = nil
		default:
			list = append(list, o.Value)
		}
	}
	return list
}
