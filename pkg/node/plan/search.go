package plan

import (
	"bytes"
	"index/suffixarray"
	"iter"
	"slices"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// A textIndex finds the config's files that contain a text. Many checks search once for each
// file, and reading all files each time would take quadratic time.
type textIndex struct {
	small  *suffixarray.Index
	names  []string // of the files in it
	starts []int
	large  []string // the other files, which may be programs or archives
}

func (p *planner) indexTexts() {
	const maxFile, maxTotal = 64 << 10, 16 << 20
	p.texts, p.dropIns = new(textIndex), nil
	var all []byte
	for name := range p.origin {
		switch e := p.wanted[name]; {
		case e.Kind != change.File:
		case len(e.Data) > maxFile || len(all) > maxTotal:
			p.texts.large = append(p.texts.large, name)
		default:
			p.texts.names, p.texts.starts = append(p.texts.names, name), append(p.texts.starts, len(all))
			all = append(append(all, e.Data...), 0)
		}
	}
	p.texts.small = suffixarray.New(all)
}

// filesWith yields the files of the config that contain a text, some more than once.
func (p *planner) filesWith(text string) iter.Seq[string] {
	const many = 64 // then the caller will soon have enough
	return func(yield func(string) bool) {
		scan := func(name string) bool {
			e := p.wanted[name]
			found := e.Kind == change.File && bytes.Contains(e.Data, []byte(text))
			return !found || yield(name)
		}
		var offsets []int
		if p.texts != nil {
			offsets = p.texts.small.Lookup([]byte(text), many)
		}
		if p.texts == nil || len(offsets) == many {
			for name := range p.origin {
				if !scan(name) {
					return
				}
			}
			return
		}
		for _, offset := range offsets {
			next, _ := slices.BinarySearch(p.texts.starts, offset+1)
			if !yield(p.texts.names[next-1]) {
				return
			}
		}
		for _, name := range p.texts.large {
			if !scan(name) {
				return
			}
		}
	}
}

// dropInsOf returns the config's drop-ins of a unit or a Quadlet file, given by its path, in order.
func (p *planner) dropInsOf(file string) []string {
	if p.dropIns == nil {
		p.dropIns = map[string][]string{}
		for name := range p.origin {
			if main := configuredBy(name); main != name {
				p.dropIns[main] = append(p.dropIns[main], name)
			}
		}
	}
	return slices.Sorted(slices.Values(p.dropIns[file]))
}
