//go:build full

package units

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// An item is a few units that belong together. A step writes it as its fields, separated by colons.
type item struct {
	name    string // "gen", the letter of its layer, and a digit
	kind    string
	start   string // what starts it at a boot
	carrier string // the file that has its version
	trait   string
	version int
}

const (
	slots    = 5 // items in a config
	versions = 3
	// editedVersion is in no config, and only comes from an edit by hand.
	editedVersion = 9
)

// kinds repeats a kind to give it more weight.
func kinds() []string {
	return strings.Fields("service service oneshot script socket inetd engine timer path mount container container container container container container")
}

func starts(kind string) []string {
	all := strings.Fields("wanted wanted wanted required alias target idle-target disabled")
	switch kind {
	case "container":
		return append(all, "instance", "instances", "default-instance")
	case "service", "oneshot":
		return append(all, "masked", "instance", "instances", "default-instance")
	case "mount": // which cannot have an alias
		return slices.DeleteFunc(all, func(start string) bool { return start == "alias" })
	}
	return append(all, "masked")
}

func carriers(kind string) []string {
	switch kind {
	case "container":
		return strings.Fields("unit drop-in prefix environment image build network volume")
	case "mount", "engine":
		return strings.Fields("unit drop-in")
	}
	return strings.Fields("unit drop-in prefix environment")
}

func traits(kind string) []string {
	switch kind {
	case "container":
		return strings.Fields("plain subdirectory variables fails-at-stop")
	case "service", "socket":
		return strings.Fields("plain fails-at-stop")
	}
	return []string{"plain"}
}

func pick(random *rand.Rand, from []string) string { return from[random.IntN(len(from))] }

func newItem(random *rand.Rand, name string) item {
	kind := pick(random, kinds())
	return item{name, kind, pick(random, starts(kind)), pick(random, carriers(kind)), pick(random, traits(kind)), 1 + random.IntN(versions)}
}

// changed returns the item with one other property, which mostly is the version.
func (i item) changed(random *rand.Rand) item {
	switch random.IntN(8) {
	case 0, 1:
		i.start = pick(random, starts(i.kind))
	case 2:
		i.carrier = pick(random, carriers(i.kind))
	case 3:
		i.trait = pick(random, traits(i.kind))
	default:
		i.version = i.version%versions + 1
	}
	return i
}

// revised returns the next config of a layer. Items come, change, stay and go.
func revised(random *rand.Rand, layer string, old []item) (next []item) {
	for slot := range slots {
		name := fmt.Sprint("gen", layer[:1], slot)
		at := slices.IndexFunc(old, func(i item) bool { return i.name == name })
		switch fate := random.IntN(10); {
		case fate == 0:
		case fate == 1 || at < 0:
			next = append(next, newItem(random, name))
		case fate == 2:
			next = append(next, old[at])
		default:
			next = append(next, old[at].changed(random))
		}
	}
	return next
}

func (i item) String() string {
	return strings.Join([]string{i.name, i.kind, i.start, i.carrier, i.trait, strconv.Itoa(i.version)}, ":")
}

func formatItems(items []item) string { return strings.Trim(fmt.Sprint(items), "[]") }

func parseItems(words []string) (items []item, err error) {
	for _, word := range words {
		var i item
		_, err := fmt.Sscan(strings.ReplaceAll(word, ":", " "), &i.name, &i.kind, &i.start, &i.carrier, &i.trait, &i.version)
		if err != nil {
			return nil, fmt.Errorf("cannot read the item %q: %w", word, err)
		}
		items = append(items, i)
	}
	return items, nil
}

// stamp shows in whatever runs with this version of the item.
func (i item) stamp() string { return fmt.Sprintf("%s-v%d", i.name, i.version) }

// The ports of all items are in this range, which the node's own programs do not use.
const firstPort, lastPort = 20000, 20999

// port tells the layer, the slot and the version.
func (i item) port() int {
	layer, slot := strings.IndexByte("oab", i.name[3]), int(i.name[4]-'0')
	return firstPort + 100*layer + 10*slot + i.version
}

// instances returns nil unless the item is a template.
func (i item) instances() []string {
	switch i.start {
	case "instance":
		return []string{"one"}
	case "instances":
		return []string{"one", "two"}
	case "default-instance":
		return []string{"two"}
	}
	return nil
}

// stem is the name of the main unit's file, without its extension.
func (i item) stem() string {
	switch {
	case i.kind == "mount":
		return "var-srv-" + i.name
	case i.instances() != nil:
		return i.name + "-app@"
	}
	return i.name + "-app"
}

func (i item) extension() string {
	switch i.kind {
	case "socket", "inetd", "engine":
		return ".socket"
	case "timer", "path", "mount":
		return "." + i.kind
	}
	return ".service"
}

// mainUnit is the name of the unit that is enabled, or of its first instance.
func (i item) mainUnit() string {
	if instances := i.instances(); instances != nil {
		return i.stem() + instances[0] + i.extension()
	}
	return i.stem() + i.extension()
}

// holdsState reports whether the item has something that a running node cannot always change.
func (i item) holdsState() bool {
	return i.carrier == "volume" || i.carrier == "network" || i.kind == "mount"
}
