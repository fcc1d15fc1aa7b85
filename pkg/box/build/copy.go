package build

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image/room"
)

// copying is how COPY and ADD differ from each other and from case to case.
type copying struct {
	from         string // stage or image; "" is the context
	chown, chmod string
	exclude      []string
	parents      bool   // keep the folders that a source is in
	add          bool   // unpack archives, fetch addresses
	checksum     string // that what is fetched must have
	fetched      string // folder of that, in the context
	text         string
}

func (s *stage) copy(what instructions.SourcesAndDest, c copying) error {
	if _, err := strconv.ParseUint(c.chmod, 8, 12); c.chmod != "" && err != nil {
		return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("invalid --chmod %q: use an octal mode such as 0755", c.chmod))
	}
	if c.parents && slices.ContainsFunc(what.SourcePaths, func(p string) bool { return strings.Contains(p, "/./") || strings.Contains(p, "**") }) {
		return errdefs.ErrInvalidArgument.WithMessage("COPY --parents with /./ or ** in a source requires BuildKit")
	}
	root, done, err := s.source(c.from)
	if err != nil {
		return err
	}
	defer done()
	if c.add {
		c.fetched = "/" + engine.NewID()
		defer os.RemoveAll(root + c.fetched) // or a later COPY would take it
		if what.SourcePaths, err = s.download(root, c, what.SourcePaths); err != nil {
			return err
		}
	}
	p := &packing{copying: c, SourcesAndDest: what}
	hash, named := sha256.New(), *p
	named.folder = true // the target may be a directory, and then the names of the sources count
	if err := engine.Within(root, nil, func() error { return named.pack(hash, true) }); err != nil {
		return err
	}
	parent := ""
	if s.image != nil {
		parent = s.image.ID.String()
	}
	key := cacheKey(parent, c.text, what.DestPath, c.chown, c.chmod, hex.EncodeToString(hash.Sum(nil)))
	if s.cached(key) {
		return nil
	}
	if s.image == nil { // FROM scratch: the files need something to lie on
		if err := s.commit("FROM scratch", nil); err != nil {
			return err
		}
	}
	box, err := s.container(&container.Config{Image: s.image.ID.String(), Cmd: []string{"nothing"}, User: s.config.Config.User})
	if err != nil {
		return err
	}
	defer s.Engine.Remove(box, engine.Removal{Force: true, Volumes: true})
	if p.uid, p.gid, err = s.Engine.Owner(box, c.chown); err != nil {
		return err
	}
	if _, err := strconv.Atoi(c.chown); err == nil { // a number stands for the group, too
		p.gid = p.uid
	}
	p.base = resolve(s.config.Config.WorkingDir, what.DestPath)
	if there, err := s.Engine.Stat(box, p.base+"/"); err == nil && there.Mode.IsDir() {
		p.folder = true
	}
	for dir := path.Dir(p.base); dir != "/"; dir = path.Dir(dir) {
		if _, err := s.Engine.Stat(box, dir); err == nil {
			break
		}
		p.missing = slices.Insert(p.missing, 0, dir)
	}
	read, write := io.Pipe()
	go func() {
		write.CloseWithError(engine.Within(root, nil, func() error { return p.pack(write, false) }))
	}()
	err = s.Engine.CopyTo(box, "/", engine.Copy{}, read)
	read.CloseWithError(err)
	if err != nil {
		return err
	}
	if err := s.keep(box, c.text); err != nil {
		return err
	}
	return s.remember(key)
}

// source returns the folder that files come from.
func (s *stage) source(from string) (root string, done func(), err error) {
	if from == "" {
		return s.context, func() {}, nil
	}
	i, err := s.base(from)
	if err != nil {
		return "", nil, err
	}
	box, err := s.container(&container.Config{Image: i.ID.String(), Cmd: []string{"nothing"}})
	if err != nil {
		return "", nil, err
	}
	root, unmount, err := s.Engine.Mount(box)
	return root, func() {
		if unmount != nil {
			unmount()
		}
		s.Engine.Remove(box, engine.Removal{Force: true, Volumes: true})
	}, err
}

// download puts what addresses lead to into the context, and returns the paths there.
func (s *stage) download(root string, c copying, sources []string) ([]string, error) {
	var paths []string
	for n, source := range sources {
		if !strings.HasPrefix(source, "http://") && !strings.HasPrefix(source, "https://") {
			paths = append(paths, source)
			continue
		}
		request, err := http.NewRequestWithContext(s.ctx, http.MethodGet, source, nil)
		if err != nil {
			return nil, errdefs.ErrInvalidArgument.WithMessage(err.Error())
		}
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			return nil, fmt.Errorf("ADD failed: %w", err)
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("ADD failed: failed to GET %s with status %s", source, answer.Status)
		}
		dir := path.Join(c.fetched, strconv.Itoa(n))
		if err := os.MkdirAll(root+dir, 0o700); err != nil {
			return nil, err
		}
		name := path.Base(request.URL.Path)
		if name == "/" || name == "." {
			return nil, errdefs.ErrInvalidArgument.WithMessage("cannot determine filename from url: " + source)
		}
		file, err := os.OpenFile(filepath.Join(root, dir, name), os.O_CREATE|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, err
		}
		sum, _, err := v1.SHA256(io.TeeReader(room.Guard(root, answer.Body), file))
		if err = errors.Join(err, file.Close()); err != nil {
			return nil, fmt.Errorf("ADD failed: %w", err)
		}
		if c.checksum != "" && c.checksum != sum.String() {
			return nil, errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("ADD failed: %s has the checksum %s, expected %s", source, sum, c.checksum))
		}
		paths = append(paths, path.Join(dir, name))
	}
	return paths, nil
}
