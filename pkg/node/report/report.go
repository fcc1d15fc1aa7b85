// Package report collects a support bundle: a tar.gz of a node's state and logs. It reads only
// a fixed list of sources, none of which is meant to hold a secret, and redacts what still looks
// like one. `nodectl report` calls it.
package report

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	// Limit is the size in bytes at which a source is cut off.
	Limit = 4 << 20
	// Manifest is the entry that lists every source and why it failed, if it did.
	Manifest = "MANIFEST"
	// directory holds all entries of the archive.
	directory = "corebox-report/"
)

// A Source is one entry of a bundle: the output of Command or, without one, the content of File.
type Source struct {
	Name    string
	Command []string
	File    string
}

func (s Source) String() string {
	if len(s.Command) > 0 {
		return strings.Join(s.Command, " ")
	}
	return s.File
}

// A Collector writes bundles.
type Collector struct {
	Root    string        // the directory that stands for / in the paths of files
	Timeout time.Duration // for each command
	// Known, if set, replaces secrets that the caller knows of, and that Redact may not recognize.
	Known *strings.Replacer
}

// Write writes a bundle of the sources to w and returns how many of them failed. A failed source
// is no error: a bundle is wanted most from a broken node.
func (c Collector) Write(ctx context.Context, w io.Writer, sources []Source) (failed int, err error) {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	var manifest strings.Builder
	for _, s := range sources {
		text, err := c.collect(ctx, s)
		if ctx.Err() != nil {
			return failed, ctx.Err()
		}
		result := "ok"
		if err != nil {
			failed, result = failed+1, err.Error()
		}
		if c.Known != nil {
			text, result = c.Known.Replace(text), c.Known.Replace(result)
		}
		fmt.Fprintf(&manifest, "%s\t%s\t%s\n", s.Name, s, result)
		if err := add(archive, s.Name, text); err != nil {
			return failed, err
		}
	}
	if err := add(archive, Manifest, manifest.String()); err != nil {
		return failed, err
	}
	if err := archive.Close(); err != nil {
		return failed, err
	}
	return failed, compressed.Close()
}

func add(archive *tar.Writer, name, text string) error {
	text = Redact(text)
	err := archive.WriteHeader(&tar.Header{Name: directory + name, Mode: 0o600, Size: int64(len(text)), ModTime: time.Now()})
	if err == nil {
		_, err = io.WriteString(archive, text)
	}
	return err
}

// collect returns what there is of a source, even with an error.
func (c Collector) collect(ctx context.Context, s Source) (string, error) {
	var out head
	var err error
	if len(s.Command) > 0 {
		err = c.run(ctx, s.Command, &out)
	} else {
		err = read(filepath.Join(c.Root, s.File), &out)
	}
	text := string(out.data)
	if out.full { // at a line's end, since half a secret may not look like one
		return text[:strings.LastIndexByte(text, '\n')+1], errLimit
	}
	return text, err
}

func (c Collector) run(ctx context.Context, command []string, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = out, out, time.Second
	err := cmd.Run()
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("timed out after %v", c.Timeout)
	}
	return err
}

func read(path string, out io.Writer) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, f)
	return errors.Join(err, f.Close())
}

var errLimit = errors.New("cut off at 4 MiB")

// head keeps the first Limit bytes and then fails, which stops the writer.
type head struct {
	data []byte
	full bool
}

func (h *head) Write(p []byte) (int, error) {
	n := min(len(p), Limit-len(h.data))
	h.data = append(h.data, p[:n]...)
	if n < len(p) {
		h.full = true
		return n, errLimit
	}
	return n, nil
}
