package agent

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/download"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/manifest"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
)

// Each version has a directory with its programs, which exists only when they are complete.
const (
	programsDir = "/opt/kubernetes"
	currentDir  = programsDir + "/current" // a link to the kubelet's
	pluginsDir  = "/opt/cni/bin"

	preparedName = "prepared" // in a version's directory: the Release whose images were pulled
	imagesName   = "images"   // and their names
)

func versionDir(v plan.Version) string { return programsDir + "/" + v.String() }

// currentVersion returns that of the kubelet's next start, or zero.
func currentVersion() plan.Version {
	target, _ := os.Readlink(currentDir)
	v, _ := plan.ParseVersion(target)
	return v
}

func switchTo(v plan.Version) error {
	const next = currentDir + ".new"
	if err := remove(next); err != nil {
		return err
	}
	if err := os.Symlink(v.String(), next); err != nil {
		return err
	}
	if err := os.Rename(next, currentDir); err != nil {
		return err
	}
	return atomicfile.SyncDir(programsDir)
}

func (r *round) download(ctx context.Context) error {
	const partial = programsDir + "/partial"
	if err := os.RemoveAll(partial); err != nil {
		return err
	}
	if err := os.MkdirAll(partial, 0o755); err != nil {
		return err
	}
	for _, name := range download.Programs() {
		if err := download.Program(ctx, r.cluster.Spec, runtime.GOARCH, name, partial+"/"+name); err != nil {
			return err
		}
	}
	if err := installPlugins(partial + "/" + download.Plugins); err != nil {
		return fmt.Errorf("cannot install the CNI plugins: %w", err)
	}
	if err := os.Remove(partial + "/" + download.Plugins); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(partial); err != nil {
		return err
	}
	return os.Rename(partial, versionDir(r.cluster.Spec.Version))
}

// installPlugins takes those that the default network and most add-ons delegate to.
func installPlugins(archive string) error {
	file, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	return unpack(file, pluginsDir, func(name string) bool { return name == "bridge" || name == "host-local" })
}

// unpack writes the wanted files of a gzipped tar into one directory.
func unpack(archive io.Reader, dir string, wanted func(name string) bool) error {
	plain, err := gzip.NewReader(archive)
	if err != nil {
		return err
	}
	for entries := tar.NewReader(plain); ; {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name := path.Base(header.Name)
		if header.Typeflag != tar.TypeReg || !wanted(name) {
			continue
		}
		data, err := io.ReadAll(entries)
		if err != nil {
			return err
		}
		if err := write(filepath.Join(dir, name), data, header.FileInfo().Mode().Perm()); err != nil {
			return err
		}
	}
}

// pin finds the digest of each image, once for the cluster. It is that of the index, and so of all architectures.
func (r *round) pin(ctx context.Context) error {
	spec := r.cluster.Spec
	listed, err := execute(ctx, nil, r.kubeadm(), "config", "images", "list", "--kubernetes-version", spec.Version.String())
	if err != nil {
		return err
	}
	images, err := manifest.Images(spec, listed)
	if err != nil {
		return err
	}
	pins := map[string]string{}
	for _, image := range images {
		pins[image] = r.cluster.Progress.Images[image]
		if pins[image] != "" || spec.Bundled() { // the spec has pinned a bundle's archive
			continue
		}
		repository, tag := spec.Source(image)
		output, err := execute(ctx, nil, "box", "pull", repository+":"+tag)
		if err != nil {
			return err
		}
		_, rest, found := strings.Cut(output, "\nDigest: ")
		if !found {
			return fmt.Errorf("the pull of %s names no digest", image)
		}
		pins[image], _, _ = strings.Cut(rest, "\n")
	}
	return record.ChangeProgress(ctx, r.store, func(p *plan.Progress) { p.Images, p.Pinned = pins, spec.Release() })
}

// pull gives the pinned images the names that pods use. The kubelet then neither pulls nor collects them.
func (r *round) pull(ctx context.Context) error {
	spec, fetch := r.cluster.Spec, r.pullImages
	if spec.Bundled() {
		fetch = r.loadImages
	}
	names, err := fetch(ctx)
	if err != nil {
		return err
	}
	dir := versionDir(spec.Version)
	if err := write(dir+"/"+imagesName, []byte(strings.Join(names, "\n")), 0o644); err != nil {
		return err
	}
	if err := prune(ctx, spec.Version, currentVersion()); err != nil {
		return err
	}
	return write(dir+"/"+preparedName, []byte(spec.Release()), 0o644)
}

// pullImages returns the names that the images now have.
func (r *round) pullImages(ctx context.Context) (names []string, err error) {
	for _, image := range slices.Sorted(maps.Keys(r.cluster.Progress.Images)) {
		repository, tag := r.cluster.Spec.Source(image)
		if r.self.Role == plan.Worker && slices.Contains(controlPlanePrograms(), path.Base(repository)) {
			continue
		}
		pinned := repository + "@" + r.cluster.Progress.Images[image]
		if err := do(ctx, "box", "pull", "--quiet", pinned); err != nil {
			return nil, err
		}
		if err := do(ctx, "box", "tag", pinned, image); err != nil {
			return nil, err
		}
		names = append(names, image, pinned, repository+":"+tag)
	}
	return names, nil
}

// checkRegistry asks it for every pinned image. The leader has their layers already.
func (r *round) checkRegistry(ctx context.Context) error {
	if _, err := r.pullImages(ctx); err != nil {
		return err
	}
	return record.ChangeProgress(ctx, r.store, func(p *plan.Progress) { p.Registry = &r.cluster.Spec.Registry })
}

// loadImages is pullImages for a bundle. boxd gets a copy that has been verified.
func (r *round) loadImages(ctx context.Context) ([]string, error) {
	const archive = programsDir + "/" + plan.ImageArchive
	defer func() { _ = remove(archive) }() // the next load replaces it
	if err := download.Program(ctx, r.cluster.Spec, runtime.GOARCH, plan.ImageArchive, archive); err != nil {
		return nil, err
	}
	if err := do(ctx, "box", "load", "--quiet", "--input", archive); err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(r.cluster.Progress.Images))
	if err := do(ctx, "box", append([]string{"image", "inspect"}, names...)...); err != nil {
		return nil, fmt.Errorf("the bundle lacks an image; make it again with this release of corebox: %w", err)
	}
	return names, nil
}

func controlPlanePrograms() []string {
	return []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"}
}

// prune removes the programs and images of all versions but some.
func prune(ctx context.Context, keep ...plan.Version) error {
	needed := lists.FlatMap(keep, func(v plan.Version) []string { return strings.Fields(readText(versionDir(v) + "/" + imagesName)) })
	dirs, err := filepath.Glob(programsDir + "/v1.*")
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		if slices.ContainsFunc(keep, func(v plan.Version) bool { return versionDir(v) == dir }) {
			continue
		}
		images := slices.DeleteFunc(strings.Fields(readText(dir+"/"+imagesName)), func(name string) bool { return slices.Contains(needed, name) })
		if len(images) > 0 {
			_ = do(ctx, "box", append([]string{"rmi"}, images...)...) // some are missing, and those of other containers stay
		}
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	return nil
}
