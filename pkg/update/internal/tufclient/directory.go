package tufclient

import (
	"context"
	"io"
	"os"
	"path/filepath"
)

// A directory is a repository on a mounted file system.
type directory string

// directoryAt takes the path of a file URL, which has a slash before a drive of Windows.
func directoryAt(path string) directory {
	if filepath.VolumeName(path[1:]) != "" {
		return directory(path[1:])
	}
	return directory(path)
}

func (d directory) String() string { return string(d) }

func (d directory) metadata(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(filepath.Join(string(d), name))
}

func (d directory) payload(_ context.Context, name string, offset, size int64) (io.ReadCloser, error) {
	f, err := os.Open(filepath.Join(string(d), name))
	if err != nil {
		return nil, err
	}
	end, err := f.Seek(0, io.SeekEnd)
	if err == nil {
		err = checkSize(end, size)
	}
	if err == nil {
		_, err = f.Seek(offset, io.SeekStart)
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}
