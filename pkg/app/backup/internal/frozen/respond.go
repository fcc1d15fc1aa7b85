package frozen

import (
	"golang.org/x/sys/unix"
)

// This file responds to the kernel from the manifest.

// forever is how many seconds the kernel may cache what it has learnt.
const forever = 1 << 30

// respond has no state for open files. The kernel does without any request that it gets ENOSYS for, such as an open.
func (v *View) respond(r request, out []byte) ([]byte, unix.Errno) {
	if r.opcode == opInit {
		return appendInit(out), 0
	}
	all := *v.shown.Load()
	if r.node == 0 || r.node >= uint64(len(all)) {
		return nil, unix.ENOSYS
	}
	n := all[r.node]
	switch r.opcode {
	case opLookup:
		child := n.child(unix.ByteSliceToString(r.body))
		if child == nil {
			return nil, unix.ENOENT
		}
		return v.appendEntry(out, child), 0
	case opGetattr:
		return v.appendAttributes(append64(out, forever, 0), n), 0
	case opReadlink:
		return append(out, n.rare.target...), 0
	case opReaddirplus:
		return v.appendChildren(out, r, n), 0
	case opRead:
		return v.appendContent(out, r, n)
	case opGetxattr, opListxattr:
		return v.appendXattrs(out, r, n)
	case opStatfs:
		return append(out, make([]byte, 80)...), 0
	}
	return nil, unix.ENOSYS
}

// appendEntry appends fuse_entry_out.
func (v *View) appendEntry(out []byte, n *node) []byte {
	return v.appendAttributes(append64(out, uint64(n.number), 0, forever, forever, 0), n)
}

// inodeOf keeps files of different file systems from looking like hard links of each other. It never returns the
// file's own number: a live backup may have read the file before its last writes, at the same change time.
func (v *View) inodeOf(n *node) uint64 {
	if n.number == 1 {
		return 1
	}
	const oddFactor = 0x9e3779b97f4a7c15
	return ^n.Inode ^ (n.Device^v.top.Device)*oddFactor
}

// appendAttributes appends fuse_attr. A file has no blocks, because the view takes no space for it.
func (v *View) appendAttributes(out []byte, n *node) []byte {
	changed := n.Changed
	if n.isRegular() && !n.IsSettled {
		changed = v.scanned.UnixNano()
	}
	var device uint32
	if n.rare != nil {
		device = n.rare.device
	}
	ctime, mtime := unix.NsecToTimespec(changed), n.Modified
	out = append64(out, v.inodeOf(n), uint64(n.Size), 0, uint64(mtime.Sec), uint64(mtime.Sec), uint64(ctime.Sec))
	return append32(out, uint32(mtime.Nsec), uint32(mtime.Nsec), uint32(ctime.Nsec), n.Mode, n.links, n.uid, n.gid, device, 0, 0)
}

// appendChildren appends as many of fuse_direntplus as fit.
func (v *View) appendChildren(out []byte, r request, n *node) []byte {
	const fixedSize = 152
	offset, space := r.extent()
	for i := max(offset, 0); i < int64(len(n.children)); i++ {
		child := n.children[i]
		padding := -len(child.name) & 7
		space -= fixedSize + len(child.name) + padding
		if space < 0 {
			break
		}
		out = append64(v.appendEntry(out, child), v.inodeOf(child), uint64(i+1))
		out = append32(out, uint32(len(child.name)), child.Mode&unix.S_IFMT>>12)
		out = append(append(out, child.name...), make([]byte, padding)...)
	}
	return out
}

func (v *View) appendContent(out []byte, r request, n *node) ([]byte, unix.Errno) {
	offset, size := r.extent()
	size = int(min(int64(size), n.Size-offset))
	if size <= 0 {
		return out, 0
	}
	whole := out[:len(out)+size]
	if v.read(n, whole[len(out):], offset) != nil {
		return nil, unix.EIO
	}
	return whole, 0
}

func (v *View) appendXattrs(out []byte, r request, n *node) ([]byte, unix.Errno) {
	if n.number != 1 && !v.hasXattrs { // which saves a request for each file
		return nil, unix.ENOSYS
	}
	var own rare
	if n.rare != nil {
		own = *n.rare
	}
	var names []byte
	for _, x := range own.xattrs {
		if r.opcode == opGetxattr && string(x.Name) == unix.ByteSliceToString(r.body[8:]) {
			return r.appendSized(out, x.Value)
		}
		names = append(append(names, x.Name...), 0)
	}
	if r.opcode == opGetxattr {
		return nil, unix.ENODATA
	}
	return r.appendSized(out, names)
}
