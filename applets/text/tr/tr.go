// Package tr is the applet tr.
package tr

import (
	"io"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main replaces, deletes and squeezes characters.
func Main(c *cli.Call) error {
	var complement, remove, squeeze, truncate bool
	o := c.Options("SET1 [SET2]", "tr a-z A-Z < notes.txt\ntr -d '\\r' < dos.txt\ntr -s ' '")
	o.Flag(&complement, 'c', "complement", "use the complement of SET1")
	o.Flag(&complement, 'C', "", "the same as -c")
	o.Flag(&remove, 'd', "delete", "delete the characters of SET1")
	o.Flag(&squeeze, 's', "squeeze-repeats", "squeeze repeats of the characters in the last SET")
	o.Flag(&truncate, 't', "truncate-set1", "truncate SET1 to the length of SET2")
	sets, err := o.Parse()
	if err != nil {
		return err
	}
	wanted := 2
	if remove != squeeze {
		wanted = 1
	}
	if len(sets) < wanted || len(sets) > 2 || remove && !squeeze && len(sets) > 1 {
		return cli.Usagef("wrong number of sets: %d; see '%s --help'", len(sets), c.Name)
	}
	from, err := parse(sets[0], 0)
	if err != nil {
		return err
	}
	if complement {
		from = others(from)
	}
	var to []byte
	if len(sets) == 2 {
		if to, err = parse(sets[1], len(from)); err != nil {
			return err
		}
	}
	table := plan(from, to, remove, truncate)
	var once [256]bool
	if squeeze {
		last := to
		if len(sets) == 1 {
			last = from
		}
		for _, b := range last {
			once[b] = true
		}
	}
	return translate(c, table, once)
}

// others are the bytes that are not in set.
func others(set []byte) []byte {
	var in [256]bool
	for _, b := range set {
		in[b] = true
	}
	var rest []byte
	for b, found := range in {
		if !found {
			rest = append(rest, byte(b))
		}
	}
	return rest
}

const deleted = -1

// plan says what becomes of each byte. A to that is too short goes on with its last.
func plan(from, to []byte, remove, truncate bool) (table [256]int) {
	for b := range table {
		table[b] = b
	}
	for i, b := range from {
		switch {
		case remove:
			table[b] = deleted
		case i < len(to):
			table[b] = int(to[i])
		case len(to) > 0 && !truncate:
			table[b] = int(to[len(to)-1])
		}
	}
	return table
}

// filter translates a block in place, and leaves out what is deleted or squeezed. last is the byte before the block.
func filter(block []byte, table *[256]int, once *[256]bool, last int) ([]byte, int) {
	kept := block[:0]
	for _, b := range block {
		to := table[b]
		if to == deleted || to == last && once[to] {
			continue
		}
		last = to
		kept = append(kept, byte(to))
	}
	return kept, last
}

func translate(c *cli.Call, table [256]int, once [256]bool) error {
	last := -1
	in := c.Live(c.In)
	keepsAll := once == [256]bool{} && !slices.Contains(table[:], deleted)
	for block := make([]byte, 64<<10); ; {
		n, err := in.Read(block)
		kept := block[:n]
		if keepsAll {
			for i, b := range kept {
				kept[i] = byte(table[b])
			}
		} else {
			kept, last = filter(kept, &table, &once, last)
		}
		c.Out.Write(kept)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return cli.Cannot("read", "standard input", err)
		}
	}
}
