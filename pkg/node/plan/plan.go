// Package plan works out the file changes that make a node match a config. It is pure: it
// sees the node through System, which is the real root at boot and a model of the image in
// `nodectl config check`. Whatever cannot be carried out is reported before anything is
// written.
package plan

import (
	"bytes"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// A System returns the entry at an absolute path, without following links.
type System interface {
	Lookup(path string) (change.Entry, error)
}

// A Node is what a plan is made for.
type Node struct {
	System  System
	Image   Image
	Applied Record // of the config that this one replaces
	// InService protects the node's own files: replacing one takes overwrite: true.
	InService bool
	// Group is the group whose config this is, or "" for the node's own.
	Group string
	// Others are the node's other configs. The plan leaves what they set alone.
	Others []Layer
	// Footprint, if set, gets what the plan reads and sets.
	Footprint *Footprint
}

// A Record is what the next plan needs to know about this one.
type Record struct {
	Original map[string]change.Entry `json:"original"` // what the config replaced
	Appended map[string][]byte       `json:"appended"` // what it added to files that it does not own
	Written  map[string]string       `json:"written"`  // fingerprints, for finding drift
	Users    []string                `json:"users"`
	Accounts []AccountSetting        `json:"accounts,omitempty"`
	Enabled  map[string]bool         `json:"enabled,omitempty"` // the units that it enables or disables
	Created  []string                `json:"created,omitempty"` // files that a group made without owning their content
	// Covered has what a group's config hides of the node's own, and Found what its files of keys had before it.
	Covered map[string]Cover  `json:"covered,omitempty"`
	Found   map[string]string `json:"found,omitempty"`
}

// A Plan is valid if making it reported no error.
type Plan struct {
	Changes []change.Change // in the order in which to apply them
	Record  Record
	// TakenOver names the settings of the node's own config that a group's newly overrides, and GivenBack those that return.
	TakenOver, GivenBack []string
}

type position = document.Position

type planner struct {
	*document.Report
	Node
	whole  System // with the other configs, which Node.System hides
	config *config.Config
	record Record
	wanted map[string]change.Entry // overlays System
	origin map[string]position     // of the paths that the config sets

	mentioned map[[2]string]bool  // remembers searches of the config's files
	networks  []networkFile       // the .network files, once lintNetwork has run
	quadlets  map[string]string   // remembers generatedServices
	words     map[string]int      // remembers countWords
	texts     *textIndex          // nil until all files are planned
	dropIns   map[string][]string // remembers dropInsOf

	passwd, group, shadow account.Table
	takenOver, givenBack  []string
}

// Make plans a config. What the previous config did and this one does not is undone, except
// that accounts and directories stay.
func Make(c *config.Config, node Node, report *document.Report) Plan {
	p := &planner{
		Report: report, Node: node, config: c, wanted: map[string]change.Entry{}, origin: map[string]position{}, mentioned: map[[2]string]bool{},
		record: Record{Original: map[string]change.Entry{}, Appended: map[string][]byte{}, Written: map[string]string{}},
	}
	p.whole = traced{node.System, node.Footprint}
	p.System = without{p.whole, node.Others}
	p.undoPrevious()
	p.shareAccounts()
	p.accounts()
	p.followMountLinks()
	p.storage()
	p.addresses()
	p.units()
	p.shareUnits()
	p.updates()
	p.kernelArguments()
	p.lint()
	if p.Group != "" {
		p.forGroup()
	}
	changes := p.changes()
	if p.Footprint != nil {
		p.Footprint.notePlan(changes, p.record)
	}
	return Plan{Changes: changes, Record: p.record, TakenOver: p.takenOver, GivenBack: p.givenBack}
}

func (p *planner) undoPrevious() {
	maps.Copy(p.wanted, p.Applied.Original)
	for path, added := range p.Applied.Appended {
		_, isOthers := owner(p.Others, path) // then only withOthers sees the part
		if e, found := cut(p.lookup(p.config.At(""), path), added); found || isOthers {
			p.wanted[path] = e
		}
	}
	for path, cover := range p.Applied.Covered {
		if cover.Entry.Kind == change.Directory { // so that it gets its attributes back
			p.wanted[path] = p.lookup(p.config.At(""), path)
		}
	}
	for _, path := range p.Applied.Created {
		if e := p.lookup(p.config.At(""), path); e.Kind == change.File && len(e.Data) == 0 {
			p.wanted[path] = change.Entry{}
		}
	}
}

// cut removes an appended part from a file.
func cut(e change.Entry, part []byte) (rest change.Entry, found bool) {
	before, after, hasPart := bytes.CutLast(e.Data, part)
	found = e.Kind == change.File && hasPart
	if found {
		e.Data = slices.Concat(before, after)
	}
	return e, found
}

// changes compares what is wanted with what is there. Sorting puts parents first.
func (p *planner) changes() []change.Change {
	var changes, hardLinks []change.Change
	for _, path := range slices.Sorted(maps.Keys(p.wanted)) {
		at, set := p.origin[path]
		if !set {
			at = p.config.At("")
		}
		c := change.Change{Path: path, Old: p.actual(at, path), New: p.wanted[path]}
		result, list := c.New, &changes
		if c.New.Kind == change.HardLink {
			result, list = p.lookup(at, string(c.New.Data)), &hardLinks
		}
		if set {
			p.record.Written[path] = result.Fingerprint()
		}
		shared, needed := p.withOthers(at, c, result)
		if needed {
			*list = append(*list, shared)
		}
	}
	return append(changes, hardLinks...)
}

// undefined reports a name that nothing defines, unless a config that was not fetched may.
func (p *planner) undefined(at position, format string, args ...any) {
	if p.config.Partial {
		p.Warnf(at, format, args...)
	} else {
		p.Errorf(at, format, args...)
	}
}

func valueOr[T any](pointer *T, fallback T) T {
	if pointer == nil {
		return fallback
	}
	return *pointer
}

func isTrue(b *bool) bool { return valueOr(b, false) }
