package fat

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

const (
	entry     = 32
	longPart  = 13 // letters of a long name in one entry
	isLabel   = 0x08
	isFolder  = 0x10
	isArchive = 0x20
	isLong    = 0x0f
)

// A node is a file or a folder.
type node struct {
	name    string
	short   string // as on disk: 11 bytes
	data    []byte
	folder  bool
	parent  *node
	members []*node
	first   uint32 // cluster; 0 for an empty file
}

func tree(files []File) (*node, error) {
	root := &node{folder: true}
	for _, f := range files {
		at := root
		parts := strings.Split(f.Path, "/")
		for i, name := range parts {
			last := i == len(parts)-1
			j := slices.IndexFunc(at.members, func(n *node) bool { return strings.EqualFold(n.name, name) })
			switch {
			case name == "" || name == "." || name == ".." || strings.ContainsAny(name, `\:*?"<>|`):
				return nil, fmt.Errorf("cannot store %q: invalid FAT file name", f.Path)
			case j >= 0 && (last || !at.members[j].folder):
				return nil, fmt.Errorf("cannot store %s twice", f.Path)
			case j >= 0:
				at = at.members[j]
			default:
				n := &node{name: name, folder: !last, parent: at, short: at.alias(name)}
				if last {
					n.data = f.Data
				}
				at.members = append(at.members, n)
				at = n
			}
		}
	}
	return root, nil
}

// alias returns a name of eight letters and three, which no member of the folder has.
// A name that is of that form already is its own.
func (n *node) alias(name string) string {
	base, ext := name, ""
	if dot := strings.LastIndex(name, "."); dot > 0 {
		base, ext = name[:dot], name[dot+1:]
	}
	plain := func(s string) string {
		return strings.Map(func(r rune) rune {
			if r >= '0' && r <= '9' || r >= 'A' && r <= 'Z' || r == '_' || r == '-' {
				return r
			}
			return -1
		}, strings.ToUpper(s))
	}
	if len(base) <= 8 && len(ext) <= 3 && plain(base) == base && plain(ext) == ext {
		return fmt.Sprintf("%-8s%-3s", base, ext)
	}
	for i := 1; ; i++ {
		tail := fmt.Sprintf("~%d", i)
		short := fmt.Sprintf("%-8s%-3.3s", fmt.Sprintf("%.*s", 8-len(tail), plain(base))+tail, plain(ext))
		if !slices.ContainsFunc(n.members, func(m *node) bool { return m.short == short }) {
			return short
		}
	}
}

// hasLong tells whether the name needs more than its alias.
func (n *node) hasLong() bool {
	base, ext := strings.TrimRight(n.short[:8], " "), strings.TrimRight(n.short[8:], " ")
	return n.name != base && n.name != base+"."+ext
}

// size is what the node's data takes on disk; a folder's is that of its entries.
func (n *node) size() int {
	if !n.folder {
		return len(n.data)
	}
	entries := 2 // "." and "..", or the label
	for _, m := range n.members {
		entries++
		if m.hasLong() {
			entries += (len(utf16.Encode([]rune(m.name))) + longPart - 1) / longPart
		}
	}
	return entries * entry
}

func (n *node) clusters() int { return (n.size() + cluster - 1) / cluster }

// all returns the node and all below it, each directory before its members.
func (n *node) all() []*node {
	return append([]*node{n}, lists.FlatMap(n.members, (*node).all)...)
}

// place gives the node the next clusters, in one piece.
func (n *node) place(chains *[]uint32) {
	if n.clusters() == 0 {
		return
	}
	n.first = uint32(len(*chains))
	for i := range n.clusters() {
		*chains = append(*chains, n.first+uint32(i)+1)
	}
	(*chains)[len(*chains)-1] = endOfChain
}

func (n *node) write(w io.WriterAt, data int64, v Volume) error {
	b := n.data
	if n.folder {
		b = n.entries(v)
	}
	if len(b) > 0 {
		if _, err := w.WriteAt(b, data+int64(n.first-2)*cluster); err != nil {
			return err
		}
	}
	for _, m := range n.members {
		if err := m.write(w, data, v); err != nil {
			return err
		}
	}
	return nil
}

// entries returns a folder's contents, filled up to whole clusters.
func (n *node) entries(v Volume) []byte {
	var b []byte
	if n.parent == nil {
		b = appendEntry(b, fmt.Sprintf("%-11.11s", v.Label), isLabel, 0, 0, v.Time)
	} else {
		up := n.parent.first
		if n.parent.parent == nil {
			up = 0 // the root folder goes by 0 here
		}
		b = appendEntry(b, fmt.Sprintf("%-11s", "."), isFolder, n.first, 0, v.Time)
		b = appendEntry(b, fmt.Sprintf("%-11s", ".."), isFolder, up, 0, v.Time)
	}
	for _, m := range n.members {
		if m.hasLong() {
			b = appendLong(b, m.name, m.short)
		}
		kind := byte(isArchive)
		if m.folder {
			kind = isFolder
		}
		b = appendEntry(b, m.short, kind, m.first, len(m.data), v.Time)
	}
	return append(b, make([]byte, (cluster-len(b)%cluster)%cluster)...)
}

func appendEntry(b []byte, short string, kind byte, first uint32, size int, t time.Time) []byte {
	e := make([]byte, entry)
	copy(e, short)
	e[11] = kind
	clock := uint16(t.Hour()<<11 | t.Minute()<<5 | t.Second()/2)
	date := uint16((t.Year()-1980)<<9 | int(t.Month())<<5 | t.Day())
	binary.LittleEndian.PutUint16(e[14:], clock)
	binary.LittleEndian.PutUint16(e[16:], date)
	binary.LittleEndian.PutUint16(e[18:], date)
	binary.LittleEndian.PutUint16(e[20:], uint16(first>>16))
	binary.LittleEndian.PutUint16(e[22:], clock)
	binary.LittleEndian.PutUint16(e[24:], date)
	binary.LittleEndian.PutUint16(e[26:], uint16(first))
	binary.LittleEndian.PutUint32(e[28:], uint32(size))
	return append(b, e...)
}

// appendLong stores a name in entries of thirteen letters, the last part first.
func appendLong(b []byte, name, short string) []byte {
	var sum byte
	for i := range 11 {
		sum = sum>>1 | sum<<7
		sum += short[i]
	}
	letters := utf16.Encode([]rune(name))
	parts := (len(letters) + longPart - 1) / longPart
	letters = append(letters, 0)
	for len(letters) < parts*longPart {
		letters = append(letters, 0xffff)
	}
	for part := parts; part > 0; part-- {
		e := make([]byte, entry)
		e[0], e[11], e[13] = byte(part), isLong, sum
		if part == parts {
			e[0] |= 0x40
		}
		for i, at := range [longPart]int{1, 3, 5, 7, 9, 14, 16, 18, 20, 22, 24, 28, 30} {
			binary.LittleEndian.PutUint16(e[at:], letters[(part-1)*longPart+i])
		}
		b = append(b, e...)
	}
	return b
}
