package plan

import (
	"bytes"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/hostfile"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// plannedFiles is the node as it will be after the plan, for parsers that follow includes. A
// directory lists only what a config has put there.
type plannedFiles struct {
	p      *planner
	opened []string // the absolute paths of the files that were read, in order
}

func (p *planner) plannedFiles() *plannedFiles { return &plannedFiles{p: p} }

// find follows the links in a name.
func (f *plannedFiles) find(name string) (string, change.Entry, error) {
	const maxLinks = 40
	resolved, phrases := "/", strings.Split(name, "/")
	var e change.Entry
	for links := 0; len(phrases) > 0; {
		resolved, phrases = path.Join(resolved, phrases[0]), phrases[1:]
		var isPlanned bool
		var err error
		e, isPlanned = f.p.wanted[resolved]
		if !isPlanned {
			e, err = f.p.whole.Lookup(resolved)
		}
		switch {
		case resolved == "/":
			e = change.Entry{Kind: change.Directory, Mode: 0o755}
		case resolved == "/dev" || resolved == "/dev/null":
			e = change.NewFile(0o644, "")
		case err != nil:
			return "", e, err
		case e.Kind == change.Absent || links == maxLinks:
			return "", e, &fs.PathError{Op: "open", Path: "/" + name, Err: fs.ErrNotExist}
		case e.Kind == change.Symlink || e.Kind == change.HardLink:
			links, phrases = links+1, append(strings.Split(string(e.Data), "/"), phrases...)
			resolved = path.Dir(resolved)
			if path.IsAbs(string(e.Data)) {
				resolved = "/"
			}
		}
	}
	return resolved, e, nil
}

// Stat implements fs.StatFS.
func (f *plannedFiles) Stat(name string) (fs.FileInfo, error) {
	_, e, err := f.find(name)
	return plannedInfo{path.Base(name), e}, err
}

// Open implements fs.FS.
func (f *plannedFiles) Open(name string) (fs.File, error) {
	resolved, e, err := f.find(name)
	if err != nil {
		return nil, err
	}
	f.opened = append(f.opened, resolved)
	return plannedFile{bytes.NewReader(e.Data), plannedInfo{path.Base(name), e}}, nil
}

// ReadDir implements fs.ReadDirFS.
func (f *plannedFiles) ReadDir(name string) (entries []fs.DirEntry, err error) {
	dir, _, err := f.find(name)
	if err != nil {
		return nil, err
	}
	f.p.Footprint.noteRead(listingOf(dir))
	known := slices.Concat(slices.Collect(maps.Keys(f.p.wanted)), slices.Collect(maps.Keys(f.p.Applied.Written)))
	for _, layer := range f.p.Others {
		known = slices.AppendSeq(known, maps.Keys(layer.Record.Written))
	}
	known = append(known, "/etc/ssh/sshd_config.d/90-install.conf") // `nodectl install` has put the SSH port there
	slices.Sort(known)
	for _, child := range slices.Compact(known) {
		if path.Dir(child) != dir {
			continue
		}
		if info, err := f.Stat(child[1:]); err == nil {
			entries = append(entries, fs.FileInfoToDirEntry(info))
		}
	}
	return entries, nil
}

type plannedFile struct {
	*bytes.Reader
	info plannedInfo
}

func (f plannedFile) Stat() (fs.FileInfo, error) { return f.info, nil }
func (f plannedFile) Close() error               { return nil }

type plannedInfo struct {
	name  string
	entry change.Entry
}

func (i plannedInfo) Name() string       { return i.name }
func (i plannedInfo) Size() int64        { return int64(len(i.entry.Data)) }
func (i plannedInfo) ModTime() time.Time { return time.Time{} }
func (i plannedInfo) IsDir() bool        { return i.entry.Kind == change.Directory }
func (i plannedInfo) Sys() any {
	return &hostfile.Stat{Uid: uint32(i.entry.UID), Gid: uint32(i.entry.GID)}
}

func (i plannedInfo) Mode() fs.FileMode {
	mode := fs.FileMode(i.entry.Mode).Perm()
	if i.IsDir() {
		mode |= fs.ModeDir
	}
	return mode
}
