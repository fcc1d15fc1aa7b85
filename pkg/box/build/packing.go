package build

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/patternmatcher"

	"github.com/corebox-os/corebox/pkg/base/archive"
)

// packing writes the sources of an instruction as an archive that is unpacked at the root of
// the image. It runs where "/" is the folder that they are in.
type packing struct {
	copying
	instructions.SourcesAndDest
	base     string // of the target
	folder   bool   // the target is one, and there already
	into     bool   // files go into the target, not in its place
	uid, gid int
	missing  []string // parent directories of the target that the image lacks, the outermost first
}

func (p *packing) pack(w io.Writer, forCache bool) error {
	out := tar.NewWriter(w)
	var now time.Time
	if !forCache {
		now = time.Now()
	}
	var failed error
	var matcher *patternmatcher.PatternMatcher
	if len(p.exclude) > 0 {
		var err error
		if matcher, err = patternmatcher.New(p.exclude); err != nil {
			return errdefs.ErrInvalidArgument.WithMessage(err.Error())
		}
	}
	packer := &archive.Packer{
		Writer: out, Xattrs: true, Numeric: true,
		Skip: func(name string) bool {
			if matcher == nil {
				return false
			}
			excluded, err := matcher.MatchesOrParentMatches(strings.TrimPrefix(name, p.base+"/"))
			return err == nil && excluded
		},
		Edit: func(h *tar.Header) {
			if p.from == "" || p.chown != "" { // another image's files keep their owners
				h.Uid, h.Gid = p.uid, p.gid
			}
			if mode, err := strconv.ParseInt(p.chmod, 8, 32); err == nil {
				h.Mode = mode
			}
			if forCache {
				h.ModTime = time.Time{} // a new checkout is not a new source
			}
		},
		Fail: func(file string, err error) { failed = errors.Join(failed, fmt.Errorf("%s: %w", file, err)) },
	}
	files, err := p.sources()
	if err != nil {
		return err
	}
	if len(files) > 1 && !strings.HasSuffix(p.DestPath, "/") && path.Base(p.DestPath) != "." {
		return errdefs.ErrInvalidArgument.WithMessage("When using " + p.verb() + " with more than one source file, the destination must be a directory and end with a /")
	}
	p.into = p.folder || strings.HasSuffix(p.DestPath, "/") || path.Base(p.DestPath) == "." || len(files)+len(p.SourceContents) > 1
	missing := p.missing
	if !p.folder && (p.into || slices.ContainsFunc(files, isFolder)) {
		missing = append(slices.Clone(missing), p.base)
	}
	if len(files) > 0 && isFolder(files[0]) { // dockerd leaves the parents of a copied directory to root
		missing = missing[len(p.missing):]
	}
	for _, dir := range missing {
		if err := out.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: dir, ModTime: now, Mode: 0o755, Uid: p.uid, Gid: p.gid}); err != nil {
			return err
		}
	}
	for _, file := range files {
		if err := p.one(packer, file); err != nil {
			return err
		}
	}
	for _, text := range p.SourceContents {
		target := p.target(text.Path, false)
		h := &tar.Header{Typeflag: tar.TypeReg, Name: target, Mode: 0o644, Size: int64(len(text.Data)), ModTime: now}
		packer.Edit(h)
		if err := out.WriteHeader(h); err != nil {
			return err
		}
		if _, err := io.WriteString(out, text.Data); err != nil {
			return err
		}
	}
	return errors.Join(failed, out.Close())
}

// target returns where a source goes: into the target if that is a folder, otherwise in its
// place.
func (p *packing) target(name string, isDir bool) string {
	if isDir || !p.into {
		return p.base
	}
	return path.Join(p.base, path.Base(name))
}

func isFolder(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.IsDir()
}

func (p *packing) verb() string {
	if p.add {
		return "ADD"
	}
	return "COPY"
}

// sources returns the files that are meant. A pattern may match none, as long as there are some.
func (p *packing) sources() (files []string, err error) {
	verb := p.verb()
	for _, source := range p.SourcePaths {
		found, err := filepath.Glob(path.Join("/", source))
		if err != nil || len(found) == 0 && !strings.ContainsAny(source, "*?[") {
			return nil, errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("%s failed: file not found in build context or excluded by .dockerignore: stat %s: file does not exist", verb, source))
		}
		files = append(files, found...)
	}
	if len(files) == 0 && len(p.SourcePaths) > 0 {
		return nil, errdefs.ErrInvalidArgument.WithMessage(verb + " failed: no source files were specified")
	}
	return files, nil
}

// one packs a source. A link stands for what it leads to, under its own name.
func (p *packing) one(packer *archive.Packer, source string) error {
	file, err := filepath.EvalSymlinks(source)
	if err != nil {
		return err
	}
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	if p.add && info.Mode().IsRegular() && !strings.HasPrefix(file, p.fetched) {
		if unpacked, err := p.archive(packer, file); unpacked || err != nil {
			return err
		}
	}
	target := p.target(source, info.IsDir())
	if p.parents {
		target = path.Join(p.base, source)
	}
	if !info.IsDir() {
		return packer.Add(file, target)
	}
	entries, err := os.ReadDir(file)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := packer.Add(path.Join(file, entry.Name()), path.Join(target, entry.Name())); err != nil {
			return err
		}
	}
	return nil
}

// archive passes on the members of a file that is an archive. Their owners stay.
func (p *packing) archive(packer *archive.Packer, file string) (bool, error) {
	packed, err := os.Open(file)
	if err != nil {
		return false, err
	}
	defer packed.Close()
	content, _, err := archive.Open(packed)
	if err != nil {
		return false, nil // not compressed in a way that is known, so no archive
	}
	defer content.Close()
	members := tar.NewReader(content)
	h, err := members.Next()
	if err != nil {
		return false, nil
	}
	for ; err == nil; h, err = members.Next() {
		h.Name = path.Join(p.base, path.Clean("/"+h.Name))
		if h.Typeflag == tar.TypeLink {
			h.Linkname = path.Join(p.base, path.Clean("/"+h.Linkname))
		}
		if err := packer.Writer.WriteHeader(h); err != nil {
			return true, err
		}
		if _, err := io.Copy(packer.Writer, members); err != nil {
			return true, err
		}
	}
	if err == io.EOF {
		err = nil
	}
	return true, err
}
