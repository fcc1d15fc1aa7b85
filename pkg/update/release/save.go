package release

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// ListFiles verifies a directory or URL as a node does, and returns the files of one release. It
// uses neither o.Suffix nor o.Progress.
func ListFiles(ctx context.Context, location string, o FileOptions) ([]manifest.File, error) {
	client, m, err := openVerified(ctx, location, tufclient.Config{Root: o.Root})
	if err != nil {
		return nil, err
	}
	defer func() { _ = client.Close() }()
	return offeredFiles(client, m, o)
}

func offeredFiles(client *tufclient.Client, m manifest.Manifest, o FileOptions) ([]manifest.File, error) {
	platform := cmp.Or(o.Platform, manifest.DefaultPlatform)
	version := cmp.Or(o.Version, newestStable(m.For(platform), time.Now()).Image.Version)
	if version == "" {
		return nil, fmt.Errorf("cannot choose a release: none for %s has reached every node of the channel stable; name a version", platform)
	}
	found, err := findOffered(&m, platform, version)
	if err != nil {
		return nil, err
	}
	if len(found[0].Files) == 0 || client.IsBundle() {
		return nil, fmt.Errorf("cannot find any files of %s", found[0].name())
	}
	return found[0].Files, nil
}

// SaveFile is DownloadFile for a person. The suffix must fit only one file, the release must not be
// withdrawn, and the result is a new file at target, or for "" under its own name. It returns that path.
func SaveFile(ctx context.Context, location, target string, o FileOptions) (string, error) {
	client, m, err := openVerified(ctx, location, tufclient.Config{Root: o.Root})
	if err != nil {
		return "", err
	}
	defer func() { _ = client.Close() }()
	files, err := offeredFiles(client, m, o)
	if err != nil {
		return "", err
	}
	f, err := onlyFile(files, o.Suffix)
	if err != nil {
		return "", err
	}
	target = cmp.Or(target, f.Name)
	if exists(target) {
		return "", fmt.Errorf("cannot write %s: %w", target, fs.ErrExist)
	}
	body, err := client.OpenFile(ctx, f)
	if err != nil {
		return "", err
	}
	defer func() { _ = body.Close() }()
	partial, err := os.CreateTemp(filepath.Dir(target), ".download-")
	if err != nil {
		return "", fmt.Errorf("cannot write %s: %w", target, errors.Unwrap(err))
	}
	content := checkHash(body, f.SHA256)
	if o.Progress != nil {
		content = io.TeeReader(content, &progress{file: f, report: o.Progress})
	}
	_, err = io.Copy(partial, content)
	return target, commitFile(partial, target, err)
}

// onlyFile prefers a whole name to the end of another.
func onlyFile(files []manifest.File, suffix string) (found manifest.File, err error) {
	var names []string
	for _, f := range files {
		if f.Name == suffix {
			return f, nil
		}
		if strings.HasSuffix(f.Name, suffix) {
			found, names = f, append(names, f.Name)
		}
	}
	switch len(names) {
	case 0:
		return found, fmt.Errorf("cannot find a file whose name ends in %q in the release", suffix)
	case 1:
		return found, nil
	}
	return found, fmt.Errorf("cannot choose among %s", strings.Join(names, ", "))
}
