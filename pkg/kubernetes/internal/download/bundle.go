package download

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/manifest"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

// Bundle adds the programs and images of a spec's version, from its mirror and its registry, to a directory
// that is then a mirror. It runs the downloaded kubeadm, which alone knows the images' names.
func Bundle(ctx context.Context, s plan.Spec, arch, dir string) (err error) {
	s.Programs, err = Mirror(s.Mirror).Hashes(ctx, s.Version)
	if err != nil {
		return err
	}
	target := func(file string) string { return Mirror(dir).url(s.Version, arch, file) }
	if err := os.MkdirAll(filepath.Dir(target("kubeadm")), 0o755); err != nil {
		return err
	}
	partial := filepath.Join(dir, "partial")
	defer func() { _ = os.Remove(partial) }() // only a failure leaves it
	keep := func(file, hash string) error {
		if err := os.Rename(partial, target(file)); err != nil {
			return err
		}
		return atomicfile.Write(target(file)+".sha256", []byte(hash+"\n"), 0o644)
	}

	images, err := listImages(ctx, s, partial)
	if err != nil {
		return fmt.Errorf("cannot list the images: %w", err)
	}
	hash, err := saveImages(ctx, s, arch, images, partial)
	if err != nil {
		return err
	}
	if err := keep(plan.ImageArchive, hash); err != nil {
		return err
	}
	for _, file := range slices.Backward(Programs()) { // Hashes takes the first for a sign of all
		if err := Program(ctx, s, arch, file, partial); err != nil {
			return err
		}
		if err := keep(file, s.Programs[arch+"/"+file]); err != nil {
			return err
		}
	}
	return atomicfile.Write(Mirror(dir).latestURL(s.Version), []byte(s.Version.String()+"\n"), 0o644)
}

func listImages(ctx context.Context, s plan.Spec, kubeadm string) ([]string, error) {
	if err := Program(ctx, s, runtime.GOARCH, "kubeadm", kubeadm); err != nil {
		return nil, err
	}
	listed, err := exec.CommandContext(ctx, kubeadm, "config", "images", "list", "--kubernetes-version", s.Version.String()).Output()
	if err != nil {
		return nil, err
	}
	if err := os.Remove(kubeadm); err != nil {
		return nil, err
	}
	return manifest.Images(s, string(listed))
}

// saveImages writes what `docker save` would, and returns its SHA-256.
func saveImages(ctx context.Context, s plan.Spec, arch string, names []string, path string) (string, error) {
	images := map[name.Reference]v1.Image{}
	for _, image := range names {
		tag, err := name.NewTag(image)
		if err != nil {
			return "", err
		}
		images[tag], err = findImage(ctx, s, arch, image)
		if err != nil {
			return "", fmt.Errorf("cannot pull %s: %w", image, err)
		}
	}
	file, err := os.Create(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }() // Sync has the error
	hash := sha256.New()
	if err := tarball.MultiRefWrite(images, io.MultiWriter(file, hash)); err != nil {
		return "", fmt.Errorf("cannot save the images: %w", err)
	}
	return fmt.Sprintf("%x", hash.Sum(nil)), file.Sync()
}

func findImage(ctx context.Context, s plan.Spec, arch, image string) (v1.Image, error) {
	repository, tag := s.Source(image)
	source, err := name.NewTag(repository + ":" + tag)
	if err != nil {
		return nil, err
	}
	found, err := remote.Image(source, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain), remote.WithPlatform(v1.Platform{OS: "linux", Architecture: arch}))
	if err != nil {
		return nil, err
	}
	config, err := found.ConfigFile()
	if err != nil {
		return nil, err
	}
	if config.Architecture != arch { // an image without an index is returned for any platform
		return nil, fmt.Errorf("%s is for %s, not %s", source, config.Architecture, arch)
	}
	return found, nil
}
