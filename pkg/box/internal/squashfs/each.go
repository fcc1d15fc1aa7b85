package squashfs

import (
	"archive/tar"
	"io"
	"strings"
	"time"
)

// Each calls do with every file of the image, as a member of an archive would be: a folder
// comes before what is in it, and of several names of one file all but the first are hard
// links. Sockets are left out.
func (i *Image) Each(do func(*tar.Header, io.Reader) error) error {
	w := walk{i, do, map[uint32]string{}, map[uint32]bool{}}
	return w.visit(i.Root, "./")
}

type walk struct {
	image   *Image
	do      func(*tar.Header, io.Reader) error
	names   map[uint32]string // the first name of each file that has several, by inode
	folders map[uint32]bool   // seen; none may be in another twice, or in itself
}

func (w *walk) visit(reference uint64, name string) error {
	n, err := w.image.inode(reference)
	if err != nil {
		return err
	}
	h, err := w.image.member(n, name)
	if err != nil || h == nil {
		return err
	}
	if n.Kind != folder {
		if first, ok := w.names[n.Number]; ok && n.links > 1 {
			h.Typeflag, h.Linkname, h.Size, h.PAXRecords = tar.TypeLink, first, 0, nil
			return w.do(h, strings.NewReader(""))
		}
		if n.links > 1 {
			w.names[n.Number] = name
		}
		return w.do(h, &content{image: w.image, inode: n, left: uint64(h.Size), position: int64(n.start)})
	}
	if w.folders[n.Number] {
		return wrong("the directory %s appears twice", name)
	}
	w.folders[n.Number] = true
	if err := w.do(h, strings.NewReader("")); err != nil {
		return err
	}
	return w.list(n, h.Name)
}

// list visits what is in a folder.
func (w *walk) list(n *inode, name string) error {
	const empty = 3 // bytes that an empty folder has, for "." and ".."
	if n.size <= empty {
		return nil
	}
	c, err := w.image.at(w.image.DirectoryTable, n.start<<16|uint64(n.offset))
	if err != nil {
		return err
	}
	for left := int64(n.size) - empty; left > 0; {
		var run struct{ Count, Start, Number uint32 } // entries whose inodes are in one block
		if err := c.get(&run); err != nil {
			return err
		}
		const most = 256
		if run.Count >= most {
			return wrong("the directory %s has a run of %d names", name, run.Count)
		}
		left -= 12
		for range run.Count + 1 {
			var entry struct {
				Offset uint16
				Number int16
				Kind   uint16
				Size   uint16
			}
			if err := c.get(&entry); err != nil {
				return err
			}
			base, err := c.text(int(entry.Size) + 1)
			if err != nil {
				return err
			}
			if base == "." || base == ".." || strings.ContainsAny(base, "/\x00") {
				return wrong("the directory %s has an invalid name %q", name, base)
			}
			left -= 8 + int64(len(base))
			if err := w.visit(uint64(run.Start)<<16|uint64(entry.Offset), name+base); err != nil {
				return err
			}
		}
	}
	return nil
}

// member describes a file; nil for a socket.
func (i *Image) member(n *inode, name string) (*tar.Header, error) {
	h := &tar.Header{Name: name, Mode: int64(n.Mode & 0o7777), ModTime: time.Unix(int64(n.Modified), 0)}
	switch n.Kind {
	case folder:
		h.Typeflag, h.Name = tar.TypeDir, strings.TrimSuffix(name, "/")+"/"
	case regular:
		h.Typeflag, h.Size = tar.TypeReg, int64(n.size)
		if h.Size < 0 {
			return nil, wrong("%s has %d bytes", name, n.size)
		}
	case symlink:
		h.Typeflag, h.Linkname = tar.TypeSymlink, n.target
	case charDevice, blockDevice:
		h.Typeflag = tar.TypeChar
		if n.Kind == blockDevice {
			h.Typeflag = tar.TypeBlock
		}
		h.Devmajor, h.Devminor = int64(n.device>>8&0xfff), int64(n.device&0xff|n.device>>12&0xfff00)
	case fifo:
		h.Typeflag = tar.TypeFifo
	default:
		return nil, nil
	}
	for _, owner := range []struct {
		place uint16
		to    *int
	}{{n.UID, &h.Uid}, {n.GID, &h.Gid}} {
		var id uint32
		if err := i.entry(i.IDTable, uint32(owner.place), &id); err != nil {
			return nil, err
		}
		*owner.to = int(id)
	}
	xattrs, err := i.xattrsOf(n.xattrs)
	for name, value := range xattrs {
		if h.PAXRecords == nil {
			h.PAXRecords = map[string]string{}
		}
		h.PAXRecords["SCHILY.xattr."+name] = value
	}
	return h, err
}
