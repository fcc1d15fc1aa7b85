// Package unfinished removes the key that an interrupted `restic init` has left, for which restic has no command.
// It knows directories, REST servers and S3, and reads no file. Package repository calls it.
package unfinished

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// ErrHasData says that a repository has more than keys, so its data still needs them.
var ErrHasData = errors.New("the repository has more than keys")

// dataDirs are the directories of a repository that an init leaves empty.
var dataDirs = []string{"snapshots", "index", "data"}

// A backend has the files of one repository, by their paths in it.
type backend interface {
	// list returns at least one of the files below a directory, if it has any, and all of the keys.
	list(ctx context.Context, dir string) ([]string, error)
	has(ctx context.Context, name string) (bool, error)
	remove(ctx context.Context, name string) error
}

// RemoveKeys fails with ErrHasData unless the repository has nothing else.
func RemoveKeys(ctx context.Context, settings project.Backup) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	b, err := open(settings)
	if err != nil {
		return err
	}
	keys, err := b.list(ctx, "keys")
	if err != nil {
		return err
	}
	for _, dir := range dataDirs {
		names, err := b.list(ctx, dir)
		if err != nil {
			return err
		}
		if len(names) > 0 {
			return ErrHasData
		}
	}
	hasConfig, err := b.has(ctx, "config")
	if err != nil {
		return err
	}
	if hasConfig {
		return errors.New("another program has just created the repository")
	}
	for _, key := range keys {
		if err := b.remove(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

func open(settings project.Backup) (backend, error) {
	switch kind, address, _ := strings.Cut(settings.Repository, ":"); {
	case settings.IsInDirectory():
		return directory(settings.Repository), nil
	case kind == "rest":
		return restServer{url: strings.TrimSuffix(address, "/") + "/", variables: settings.Environment, transport: transportFor(settings)}, nil
	case kind == "s3":
		return openBucket(address, settings)
	}
	return nil, errors.New("it reaches this kind of destination only through restic")
}

// transportFor trusts the CA that restic trusts.
func transportFor(settings project.Backup) http.RoundTripper {
	transport := &http.Transport{DisableKeepAlives: true}
	if pem := settings.Files[project.CredentialsDir+"ca-cert"]; pem != nil {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(pem)
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	return transport
}

// A directory is a repository on the node.
type directory string

func (d directory) list(_ context.Context, dir string) (names []string, err error) {
	err = fs.WalkDir(os.DirFS(string(d)), dir, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, name)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return names, err
}

func (d directory) has(_ context.Context, name string) (bool, error) {
	_, err := os.Lstat(filepath.Join(string(d), name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func (d directory) remove(_ context.Context, name string) error {
	return os.Remove(filepath.Join(string(d), name))
}
