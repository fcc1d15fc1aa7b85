//go:build full

package application

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// The writer's files. restic reads them in the order of their names. All others are in directories a* and z*.
const (
	ballastDir = "m-ballast"   // has more new data than restic holds while its uploads wait
	idleMap    = "n-mapped"    // changes only in the change "store"
	busyDir    = "o-busy"      // has the files of the steady writer
	busyMap    = "o-busy/page" // is one of them
)

// changeKinds are what may happen to a file that has long been unchanged, or to its directory.
func changeKinds() []string {
	return strings.Fields("append rewrite forge truncate chmod replace rename delete link create visit move swap borrow store")
}

// A changer turns the kinds of changes into calls.
type changer struct {
	chronicle
	random *rand.Rand
	names  int        // that it has made up
	beats  int64      // of the steady writer
	undo   []fileCall // take back the changes "visit" and "borrow"
}

func (c *changer) bytes(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(c.random.Uint32()), byte(c.random.Uint32()), byte(c.names), byte(c.names >> 8)}).Read(data) // it never fails
	return data
}

func (c *changer) newName(prefix string) string {
	c.names++
	return fmt.Sprint(prefix, c.names)
}

// pick returns a file or a directory that any change may take.
func (c *changer) pick(isDir bool) string {
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(c.tree)), func(path string) bool {
		return c.tree[path].mode.IsDir() != isDir || path[0] != 'a' && path[0] != 'z'
	})
	return pickOne(c.random, paths...)
}

func (c *changer) write(path string, offset, size int) {
	c.call(fileCall{Verb: "write", Path: path, Number: int64(offset), Data: c.bytes(size)})
}

func (c *changer) rename(from, to string) { c.call(fileCall{Verb: "rename", Path: from, NewPath: to}) }

func (c *changer) create(path string, size int) {
	c.call(fileCall{Verb: "create", Path: path})
	c.write(path, 0, size)
	c.call(fileCall{Verb: "backdate", Path: path, Number: longAgo})
}

func (c *changer) replace(path string, size int) {
	temporary := c.newName(path + ".new")
	c.create(temporary, size)
	c.rename(temporary, path)
}

// plant makes the first files. Those of one name have the same size and modification time in each directory.
func (c *changer) plant() {
	for _, dir := range []string{"a", "a/deep", "aa", "z", "z/deep", "zz"} {
		c.call(fileCall{Verb: "mkdir", Path: dir})
		for _, size := range []int{10, 100, 4096, 5000, 70_000, 300_000} {
			c.create(fmt.Sprint(dir, "/of", size), size)
		}
	}
	c.call(fileCall{Verb: "link", Path: "a/of5000", NewPath: "z/linked"})
	c.call(fileCall{Verb: "mkdir", Path: ballastDir})
	c.call(fileCall{Verb: "mkdir", Path: busyDir})
	c.create(busyDir+"/log", 1)
	c.create(busyDir+"/state", 1)
	for _, path := range []string{idleMap, busyMap} {
		c.create(path, 4096)
		c.call(fileCall{Verb: "map", Path: path, Number: 4096})
		c.write(path, 0, 1) // a store may or may not end longAgo
	}
}

func (c *changer) renewBallast() {
	for i := range 8 {
		c.replace(fmt.Sprint(ballastDir, "/", i), 8<<20)
	}
}

// beat is one round of the steady writer. It leaves no state twice, so each file of a snapshot tells its instant.
func (c *changer) beat() {
	c.beats++
	data := []byte{byte(c.beats)}
	c.call(fileCall{Verb: "write", Path: busyDir + "/log", Number: c.beats, Data: data})
	c.call(fileCall{Verb: "store", Path: busyMap, Number: c.beats % 4093, Data: data})
	c.call(fileCall{Verb: "create", Path: busyDir + "/next"})
	c.call(fileCall{Verb: "write", Path: busyDir + "/next", Data: fmt.Append(nil, c.beats)})
	c.rename(busyDir+"/next", busyDir+"/state")
}

// change takes one of changeKinds, and the file for those that need one.
func (c *changer) change(kind, file string) {
	size, dir := len(c.tree[file].content), c.pick(true)
	switch kind {
	case "append":
		c.write(file, size, 1+c.random.IntN(5000))
	case "rewrite", "forge": // a reader in the middle of the file gets only the second write
		c.write(file, 0, min(size, 8))
		c.write(file, size-min(size, 8), min(size, 8))
		if kind == "forge" {
			c.call(fileCall{Verb: "backdate", Path: file, Number: longAgo})
		}
	case "truncate":
		c.call(fileCall{Verb: "truncate", Path: file, Number: int64(size/2 + 2)})
	case "chmod":
		c.call(fileCall{Verb: "chmod", Path: file, Number: int64(c.tree[file].mode ^ 0o044)})
	case "replace":
		c.replace(file, size)
	case "rename":
		c.rename(file, c.newName(dir+"/renamed"))
	case "delete":
		c.call(fileCall{Verb: "remove", Path: file})
	case "link":
		c.call(fileCall{Verb: "link", Path: file, NewPath: c.newName(dir + "/link")})
	case "create":
		c.create(c.newName(dir+"/new"), 100)
	case "visit":
		path := c.newName(dir + "/visitor")
		c.create(path, 100)
		c.undo = append(c.undo, fileCall{Verb: "remove", Path: path})
	case "move":
		c.rename(dir, c.newName(pickOne(c.random, "a", "z")))
	case "borrow":
		away := c.newName("z")
		c.rename(dir, away)
		c.undo = append(c.undo, fileCall{Verb: "rename", Path: away, NewPath: dir})
	case "swap":
		c.swap(dir, c.pick(true))
	case "store":
		offset := c.random.IntN(4096)
		c.call(fileCall{Verb: "store", Path: idleMap, Number: int64(offset), Data: []byte{c.tree[idleMap].content[offset] + 1}})
	}
}

func (c *changer) swap(one, other string) {
	if strings.HasPrefix(one+"/", other+"/") || strings.HasPrefix(other, one+"/") {
		return
	}
	c.rename(one, "swapping")
	c.rename(other, one)
	c.rename("swapping", other)
}

// takeBack must come BEFORE the next change.
func (c *changer) takeBack() {
	for _, one := range c.undo {
		c.call(one)
	}
	c.undo = nil
}
