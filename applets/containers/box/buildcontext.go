package box

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/buildkit/frontend/dockerui"
	"github.com/moby/buildkit/session/upload/uploadprovider"
	"github.com/moby/buildkit/util/archiveutil"
	"github.com/opencontainers/go-digest"
	"github.com/tonistiigi/fsutil"
)

// addContexts tells the build where its files are: source is a directory, a URL or "-".
func (b *buildCall) addContexts(source string) error {
	b.solve.LocalMounts = map[string]fsutil.FS{}
	for _, named := range b.contexts {
		if err := b.addNamedContext(named); err != nil {
			return err
		}
	}
	dockerfile := b.dockerfile
	switch {
	case source == "-" && dockerfile == "-":
		return errors.New("cannot use standard input for both the build context and the Dockerfile")
	case source == "-":
		return b.contextFromInput(dockerfile)
	case isRemote(source):
		return b.remoteContext(source, dockerfile)
	}
	if err := b.mount(dockerui.DefaultLocalNameContext, source); err != nil {
		return err
	}
	var err error
	if b.solve.SharedKey, err = sharedKey(source); err != nil {
		return err
	}
	return b.addDockerfile(cmp.Or(dockerfile, defaultDockerfile(source)), b.input)
}

// defaultDockerfile is Dockerfile, or podman's Containerfile in a directory that has only that.
func defaultDockerfile(dir string) string {
	dockerfile, containerfile := filepath.Join(dir, dockerui.DefaultDockerfileName), filepath.Join(dir, "Containerfile")
	if _, err := os.Stat(dockerfile); err == nil {
		return dockerfile
	}
	if _, err := os.Stat(containerfile); err == nil {
		return containerfile
	}
	return dockerfile
}

// addNamedContext takes NAME=VALUE.
func (b *buildCall) addNamedContext(named string) error {
	name, value, ok := strings.Cut(named, "=")
	ref, err := reference.ParseNormalizedNamed(name)
	if !ok || err != nil || value == "" {
		return fmt.Errorf("invalid --build-context %q: the format is NAME=VALUE, with the name of a stage or an image", named)
	}
	name = strings.TrimSuffix(reference.FamiliarString(ref), ":latest") // the frontend knows no other spelling
	if !isRemote(value) {
		if err := b.mount("named-"+name, value); err != nil {
			return err
		}
		if b.solve.FrontendAttrs["sharedkey:localdir:"+name], err = sharedKey(value); err != nil {
			return err
		}
		value = "local:named-" + name
	}
	b.solve.FrontendAttrs["context:"+name] = value
	return nil
}

// sharedKey names the engine's copy of a directory. The next build with that key sends only the
// files whose size or time differs, so no two directories may share one.
func sharedKey(dir string) (string, error) {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	host, err := os.Hostname()
	return digest.FromString(host + ":" + absolute).Encoded(), err
}

func isRemote(source string) bool {
	return strings.Contains(source, "://") || strings.HasPrefix(source, "git@")
}

func (b *buildCall) mount(name, dir string) (err error) {
	if b.solve.LocalMounts[name], err = fsutil.NewFS(dir); err != nil {
		return fmt.Errorf("unable to prepare context: %w", err)
	}
	return nil
}

// addDockerfile offers a local file, or for "-" the input.
func (b *buildCall) addDockerfile(path string, input io.Reader) error {
	if path == "-" {
		text, err := io.ReadAll(input)
		if err != nil {
			return err
		}
		if b.temp, err = os.MkdirTemp("", "box-build-"); err != nil {
			return err
		}
		path = filepath.Join(b.temp, dockerui.DefaultDockerfileName)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			return err
		}
	}
	b.solve.FrontendAttrs["filename"] = filepath.Base(path)
	b.solve.FrontendAttrs["dockerfilekey"] = dockerui.DefaultLocalNameDockerfile
	return b.mount(dockerui.DefaultLocalNameDockerfile, filepath.Dir(path))
}

// remoteContext has the engine fetch the context. A relative path of a Dockerfile is inside it.
func (b *buildCall) remoteContext(url, dockerfile string) error {
	b.solve.FrontendAttrs["context"] = url
	if dockerfile == "-" || filepath.IsAbs(dockerfile) {
		return b.addDockerfile(dockerfile, b.input)
	}
	if dockerfile != "" {
		b.solve.FrontendAttrs["filename"] = dockerfile
	}
	return nil
}

// contextFromInput takes an archive, or a Dockerfile that needs no context.
func (b *buildCall) contextFromInput(dockerfile string) error {
	input := bufio.NewReader(b.input)
	start, err := input.Peek(1024)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if archiveutil.IsArchive(start) {
		upload := uploadprovider.New()
		b.solve.Session = append(b.solve.Session, upload)
		return b.remoteContext(upload.Add(io.NopCloser(input)), dockerfile)
	}
	if dockerfile != "" {
		return errors.New("ambiguous Dockerfile source: both standard input and --file are Dockerfiles")
	}
	if err := b.addDockerfile("-", input); err != nil {
		return err
	}
	empty := filepath.Join(b.temp, "context")
	if err := os.Mkdir(empty, 0o700); err != nil {
		return err
	}
	return b.mount(dockerui.DefaultLocalNameContext, empty)
}
