package payload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Extract rebuilds a slot directory from a full payload, creating dir if needed. A slot
// that is already there is replaced only after the new one has been verified.
func Extract(ctx context.Context, fullPayloadFile string, info Info, want Image, dir string) error {
	if err := extract(ctx, fullPayloadFile, info, want, dir); err != nil {
		return fmt.Errorf("cannot extract %s: %w", fullPayloadFile, err)
	}
	return nil
}

func extract(ctx context.Context, file string, info Info, want Image, dir string) (err error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	staging, err := os.MkdirTemp(dir, ".extract")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(staging)) }()
	err = stage(ctx, file, info, want, staging)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return corrupt("the file is shorter than %d bytes", info.Size)
	}
	if err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(dir, loaderFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, p := range want.parts() {
		if err := os.Rename(filepath.Join(staging, p.name), filepath.Join(dir, p.name)); err != nil {
			return err
		}
	}
	if err := os.WriteFile(filepath.Join(dir, rootHashFile), []byte(want.RootHash+"\n"), 0o666); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, versionFile), []byte(want.Version+"\n"), 0o666)
}

// stage writes the parts of an image to a directory. It closes them, because Windows renames no open file.
func stage(ctx context.Context, file string, info Info, want Image, dir string) (err error) {
	var files [4]File
	for i, p := range want.parts() {
		f, createErr := os.Create(filepath.Join(dir, p.name))
		if createErr != nil {
			return createErr
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		files[i] = f
	}
	return Apply(ctx, Job{
		Info: info, Want: want, Root: files[0], Verity: files[1], UKI: files[2], Loader: files[3],
		Open: func(context.Context, int64) (io.ReadCloser, error) { return os.Open(file) },
	})
}
