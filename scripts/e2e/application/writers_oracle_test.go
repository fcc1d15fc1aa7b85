//go:build full

package application

import (
	"encoding/gob"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// longAgo is the only modification time that the oracle knows. A write ends it.
const longAgo = 1_000_000_000

// A fileCall is one atomic change by testdata/writer.
type fileCall struct {
	Verb, Path, NewPath string
	Number              int64 // an offset, a size, a mode or a time
	Data                []byte
}

// An inode is a file or a directory.
type inode struct {
	mode        fs.FileMode
	content     []byte
	sum         uint32 // of the content
	isBackdated bool
}

// A fileTree has inodes by their paths. Hard links share one.
type fileTree map[string]*inode

// A treeState has a line for each path of a fileTree.
type treeState string

func (t fileTree) apply(c fileCall) {
	n := t[c.Path]
	switch c.Verb {
	case "mkdir":
		t[c.Path] = &inode{mode: fs.ModeDir | 0o755}
	case "create":
		t[c.Path] = &inode{mode: 0o644}
	case "write", "store":
		n.resize(max(len(n.content), int(c.Number)+len(c.Data)))
		copy(n.content[c.Number:], c.Data)
		n.sum, n.isBackdated = crc32.ChecksumIEEE(n.content), false
	case "truncate":
		n.resize(int(c.Number))
		n.sum, n.isBackdated = crc32.ChecksumIEEE(n.content), false
	case "chmod":
		n.mode = fs.FileMode(c.Number)
	case "backdate":
		n.isBackdated = true
	case "link":
		t[c.NewPath] = n
	case "remove":
		delete(t, c.Path)
	case "rename":
		for _, path := range slices.Collect(maps.Keys(t)) {
			if path == c.Path || strings.HasPrefix(path, c.Path+"/") {
				t[c.NewPath+path[len(c.Path):]] = t[path]
				delete(t, path)
			}
		}
	}
}

func (n *inode) resize(size int) {
	missing := max(0, size-len(n.content))
	n.content = append(n.content, make([]byte, missing)...)[:size]
}

func (t fileTree) state() treeState {
	var text strings.Builder
	firstPaths := map[*inode]string{}
	for _, path := range slices.Sorted(maps.Keys(t)) {
		n := t[path]
		if first, isLink := firstPaths[n]; isLink {
			text.WriteString(path + " is a link to " + first + "\n")
			continue
		}
		firstPaths[n] = path
		fmt.Fprintf(&text, "%s %v, %d bytes, CRC %08x, backdated: %t\n", path, n.mode, len(n.content), n.sum, n.isBackdated)
	}
	return treeState(text.String())
}

// stateIn reads a directory of the host.
func stateIn(top string) (treeState, error) {
	tree, byNumber := fileTree{}, map[uint64]*inode{}
	err := filepath.WalkDir(top, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == top {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		number := info.Sys().(*syscall.Stat_t).Ino
		if byNumber[number] == nil {
			byNumber[number] = &inode{mode: info.Mode(), isBackdated: info.ModTime().Unix() == longAgo}
		}
		n := byNumber[number]
		tree[path[len(top)+1:]] = n
		if info.Mode().IsRegular() {
			n.content, err = os.ReadFile(path)
			n.sum = crc32.ChecksumIEEE(n.content)
		}
		return err
	})
	return tree.state(), err
}

// differences returns the lines that only one of two states has.
func (s treeState) differences(existed treeState) (lines []string) {
	add := func(label string, has, lacks treeState) {
		for line := range strings.Lines(string(has)) {
			if !strings.Contains("\n"+string(lacks), "\n"+line) {
				lines = append(lines, label+line)
			}
		}
	}
	add("found:   ", s, existed)
	add("existed: ", existed, s)
	return lines
}

// A chronicle has the writer make calls, and knows each state that its files have been in. Its user locks it.
type chronicle struct {
	sync.Mutex
	in      *gob.Decoder
	out     *gob.Encoder
	tree    fileTree
	states  []treeState   // since begin
	longest time.Duration // of the calls since begin
	err     error         // the first, after which no call is made
}

func (c *chronicle) connect(conn net.Conn) { c.in, c.out = gob.NewDecoder(conn), gob.NewEncoder(conn) }

// begin forgets all states but the present one.
func (c *chronicle) begin() { c.states, c.longest = []treeState{c.tree.state()}, 0 }

func (c *chronicle) call(one fileCall) {
	if c.err != nil {
		return
	}
	began, failure := time.Now(), ""
	c.err = c.out.Encode(one)
	if c.err == nil {
		c.err = c.in.Decode(&failure)
	}
	if failure != "" {
		c.err = errors.New(failure)
	}
	c.longest = max(c.longest, time.Since(began))
	c.tree.apply(one)
	c.states = append(c.states, c.tree.state())
}

// find returns an error with the differences from the nearest state, unless the files have been in that state since begin.
func (c *chronicle) find(found treeState) error {
	if slices.Contains(c.states, found) {
		return nil
	}
	nearest := found.differences(c.states[0])
	for _, existed := range c.states {
		if lines := found.differences(existed); len(lines) < len(nearest) {
			nearest = lines
		}
	}
	return fmt.Errorf("the nearest of %d states differs:\n%s", len(c.states), strings.Join(nearest, ""))
}
