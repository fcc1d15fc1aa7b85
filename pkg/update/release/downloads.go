package release

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// A download is a release's file with the local file that has its bytes.
type download struct {
	manifest.File
	source string
}

// describeDownloads hashes the files of a directory, in the order of their names.
func describeDownloads(dir string) (all []download, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("cannot read the release's files: %w", err)
	}
	for _, entry := range entries {
		if entry.Name() == checksumsFile || entry.Name() == signatureFile {
			continue
		}
		d, err := describeDownload(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, fmt.Errorf("cannot publish a file: %w", err)
		}
		all = append(all, d)
	}
	return all, nil
}

func describeDownload(file string) (download, error) {
	f, err := os.Open(file)
	if err != nil {
		return download{}, err
	}
	defer func() { _ = f.Close() }()
	sum := sha256.New()
	size, err := io.Copy(sum, f)
	d := download{manifest.File{Name: filepath.Base(file), Size: size, SHA256: hex.EncodeToString(sum.Sum(nil))}, file}
	return d, cmp.Or(err, d.Validate())
}

// prepareDownloads lists the files of a directory, with their checksums.
func (w *workshop) prepareDownloads(dir string) (err error) {
	w.downloads, err = describeDownloads(dir)
	if err != nil {
		return err
	}
	files := lists.Map(w.downloads, func(d download) manifest.File { return d.File })
	file := filepath.Join(w.dir, checksumsFile)
	if err := os.WriteFile(file, checksums(files), 0o644); err != nil {
		return err
	}
	sums, err := describeDownload(file)
	w.downloads = append(w.downloads, sums)
	return err
}

// deliverDownloads leaves the list of a release that has files as it is, and stores the lost ones again.
func (w *workshop) deliverDownloads(release *manifest.Release) error {
	isNew := !hasDownloads(*release)
	for _, d := range w.downloads {
		mayBeAdded := isNew || d.IsExtension()
		if mayBeAdded && !slices.Contains(release.Files, d.File) {
			release.Files = append(release.Files, d.File)
		}
		if !slices.Contains(release.Files, d.File) {
			continue
		}
		if err := w.storeDownload(d); err != nil {
			return err
		}
	}
	return nil
}

func (w *workshop) storeDownload(d download) error {
	if w.repository.has(d.Path(), d.Size, d.SHA256) {
		return nil
	}
	f, err := os.Open(d.source)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return w.repository.copy(d.Path(), checkHash(f, d.SHA256))
}

func hasDownloads(release manifest.Release) bool {
	return slices.ContainsFunc(release.Files, isDownload)
}

// isDownload is false for the files that do not come from AddOptions.Files.
func isDownload(f manifest.File) bool { return !f.IsAdvisory() && !f.IsExtension() }

// storedFiles lists the downloads that the repository must have, each once.
func storedFiles(m manifest.Manifest) (files []manifest.File) {
	for _, release := range m.All() {
		files = lists.AppendNew(files, release.Files...)
	}
	return files
}

// FileOptions say which file of which release DownloadFile takes.
type FileOptions struct {
	Root     []byte // as in DownloadOptions, like the next two
	Platform manifest.Platform
	Version  string
	Suffix   string                               // of its name
	Progress func(name string, done, total int64) // optional
}

// DownloadFile verifies a directory or URL as a node does, and stores one of a release's files
// below dir, unless it is there already. It returns the file's path.
func DownloadFile(ctx context.Context, location, dir string, o FileOptions) (string, error) {
	client, m, err := openVerified(ctx, location, tufclient.Config{Root: o.Root})
	if err != nil {
		return "", err
	}
	defer func() { _ = client.Close() }()
	platform := cmp.Or(o.Platform, manifest.DefaultPlatform)
	release, _ := m.For(platform).Find(cmp.Or(o.Version, newestStable(m.For(platform), time.Now()).Image.Version))
	f, found := findFile(release, o.Suffix)
	if !found {
		return "", fmt.Errorf("cannot find a file *%s in %s release for %s", o.Suffix, cmp.Or(o.Version, "a stable"), platform)
	}
	cache := &Repository{Dir: dir}
	if err := makeDir(dir, 0o777); err != nil {
		return "", err
	}
	unlock, err := cache.lock()
	if err != nil {
		return "", err
	}
	defer unlock()
	path := filepath.Join(dir, f.Path())
	if cache.has(f.Path(), f.Size, f.SHA256) {
		return path, nil
	}
	return path, cache.copyFile(ctx, client, f, o.Progress)
}

func findFile(release manifest.Release, suffix string) (manifest.File, bool) {
	return lists.Find(release.Files, func(f manifest.File) bool { return strings.HasSuffix(f.Name, suffix) })
}

func (r *Repository) copyFile(ctx context.Context, client *tufclient.Client, f manifest.File, report func(string, int64, int64)) error {
	body, err := client.OpenFile(ctx, f)
	if err != nil {
		return err
	}
	content := checkHash(body, f.SHA256)
	if report != nil {
		content = io.TeeReader(content, &progress{file: f, report: report})
	}
	return errors.Join(r.copy(f.Path(), content), body.Close())
}

type progress struct {
	file   manifest.File
	done   int64
	report func(name string, done, total int64)
}

func (p *progress) Write(data []byte) (int, error) {
	p.done += int64(len(data))
	p.report(p.file.Name, p.done, p.file.Size)
	return len(data), nil
}
