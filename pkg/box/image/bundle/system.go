package bundle

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/lxc"
	"github.com/corebox-os/corebox/pkg/box/internal/squashfs"
)

// A system is an image for LXC or Incus: the root folder of a whole system, and what is to be
// known of it. It comes as one archive with metadata.yaml, templates/ and rootfs/, or as two
// files, of which Load gets an archive: metadata, and the root folder as archive or squashfs.
type system struct {
	store     *image.Store
	metadata  string            // of Incus
	templates map[string]string // texts by name
	named     map[string]string // of LXC: files in which LXC_NAME stands for the container's name
	root      *root
	layer     v1.Descriptor
}

// takes says whether a member is part of such an image in one archive, and reads it.
func (s *system) takes(h *tar.Header, content io.Reader) (bool, error) {
	file := path.Clean(h.Name)
	if s.describes(file) {
		return true, s.describe(h, content)
	}
	below, ok := strings.CutPrefix(file+"/", "rootfs/")
	if !ok {
		return false, nil
	}
	if h.Name = "./" + below; h.Typeflag == tar.TypeLink {
		if h.Linkname, ok = strings.CutPrefix(path.Clean(h.Linkname), "rootfs/"); !ok {
			return true, fmt.Errorf("%s: the link leads out of the root file system", file)
		}
	}
	return true, s.add(h, content)
}

func (s *system) add(h *tar.Header, content io.Reader) (err error) {
	if s.root == nil {
		if s.root, err = newRoot(s.store.Blobs, s.named); err != nil {
			return err
		}
	}
	return s.root.add(h, content)
}

func (s *system) describes(file string) bool {
	return file == "metadata.yaml" || file == "templates" || strings.HasPrefix(file, "templates/")
}

func (s *system) describe(h *tar.Header, content io.Reader) error {
	if h.Typeflag != tar.TypeReg {
		return nil
	}
	text, err := lxc.ReadFile(content)
	if err != nil {
		return fmt.Errorf("%s: %w", h.Name, err)
	}
	switch file := path.Clean(h.Name); file {
	case "metadata.yaml":
		s.metadata = text
	case "templates": // LXC has a list of files, Incus a folder
		for line := range strings.Lines(text) {
			if line = strings.TrimSpace(line); line != "" {
				s.named[path.Clean("/"+line)] = ""
			}
		}
	default:
		s.templates[strings.TrimPrefix(file, "templates/")] = text
	}
	return nil
}

// split reads an image whose two files are members of the archive.
func (s *system) split(files map[string]v1.Descriptor) error {
	if len(files) == 0 || len(files) > 2 {
		return nil
	}
	var roots []v1.Descriptor
	for _, d := range files {
		described, err := s.readMetadata(d)
		if err != nil {
			return err
		}
		if !described {
			roots = append(roots, d)
		}
	}
	if len(roots) != 1 {
		return nil
	}
	return s.readRoot(roots[0])
}

// open returns a file's members, or the file itself if it holds a squashfs.
func (s *system) open(d v1.Descriptor, do func(io.ReaderAt, *tar.Reader) error) error {
	file, err := s.store.Blobs.Open(d.Digest)
	if err != nil {
		return err
	}
	defer file.Close()
	head := make([]byte, len(squashfs.Magic))
	if _, err := file.ReadAt(head, 0); err == nil && string(head) == squashfs.Magic {
		return do(file, nil)
	}
	content, _, err := archive.Open(file)
	if err != nil {
		return err
	}
	defer content.Close()
	return do(nil, tar.NewReader(content))
}

// readMetadata reads a file that describes an image. It is false for another one.
func (s *system) readMetadata(d v1.Descriptor) (described bool, err error) {
	err = s.open(d, func(_ io.ReaderAt, members *tar.Reader) error {
		for members != nil {
			h, err := members.Next()
			if err == io.EOF || err != nil && !described {
				return nil // readRoot says what is wrong
			}
			if err != nil {
				return err
			}
			file := path.Clean(h.Name)
			switch stem, _, _ := strings.Cut(file, "."); { // config.1 is for an older LXC
			case file == ".":
				continue
			case h.Typeflag != tar.TypeDir && slices.Contains([]string{"config", "config-user", "create-message", "excludes-user", "expiry"}, stem):
				described = true
				continue
			}
			if !s.describes(file) {
				if described {
					continue
				}
				return nil
			}
			described = true
			if err := s.describe(h, members); err != nil {
				return err
			}
		}
		return nil
	})
	return described, err
}

func (s *system) readRoot(d v1.Descriptor) error {
	return s.open(d, func(file io.ReaderAt, members *tar.Reader) error {
		if file != nil {
			i, err := squashfs.Open(file)
			if err != nil {
				return err
			}
			return i.Each(s.add)
		}
		for {
			h, err := members.Next()
			if err == io.EOF {
				return nil
			}
			if err == nil {
				err = s.add(h, members)
			}
			if err != nil {
				return err
			}
		}
	})
}

// end finishes the layer. failed is why the image is not whole, or nil.
func (s *system) end(failed error) (err error) {
	if s.root == nil {
		return failed
	}
	s.layer, err = s.root.end(failed)
	return err
}

// make adds the image to the store.
func (s *system) make(ctx context.Context) (*image.Image, error) {
	about, err := lxc.Parse(s.metadata, s.templates)
	if err != nil {
		return nil, err
	}
	for file, text := range s.named {
		if text != "" {
			about.Named(file, text)
		}
	}
	platform := image.Platform()
	if arch := about.GOARCH(); arch != "" && arch != platform.Architecture {
		return nil, fmt.Errorf("cannot use the image: it is for %s, and this host is %s", arch, platform.Architecture)
	}
	templates, err := about.Encode()
	if err != nil {
		return nil, err
	}
	created := v1.Time{Time: about.Time()}
	config := &v1.ConfigFile{
		OS: platform.OS, Architecture: platform.Architecture, Created: created,
		Config:  v1.Config{Cmd: []string{"/sbin/init"}, StopSignal: "SIGPWR", Labels: map[string]string{lxc.Label: templates}},
		RootFS:  v1.RootFS{Type: "layers", DiffIDs: []v1.Hash{s.layer.Digest}},
		History: []v1.History{{Created: created, Comment: about.Properties["description"]}},
	}
	if strings.Contains(s.root.init, "systemd") {
		config.Config.StopSignal = "SIGRTMIN+3"
	}
	var names []name.Reference
	if text := about.Name(); text != "" {
		if ref, err := image.Parse(text); err == nil {
			names = append(names, ref)
		}
	}
	return s.store.Compose(ctx, config, []v1.Descriptor{s.layer}, "", names...)
}
