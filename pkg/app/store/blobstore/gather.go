//go:build !client

package blobstore

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
)

// Sources are the places in the cluster where a replica may look for a group's blobs.
type Sources struct {
	// Local allows the blobs of other groups and of this node's engine. Only an operator may read such blobs.
	Local bool
	// Replica names the replica that has the blobs, or is empty.
	Replica  string
	Replicas Replicas
	Builder  *Engine // or nil
}

// Gather stores the blobs of a group that the sources have, and reports the others.
func (s Store) Gather(ctx context.Context, group string, digests []string, from Sources) (g Gathered) {
	for _, digest := range digests {
		file := s.File(group, digest)
		keepAwhile(file)
		if _, err := os.Stat(file); err == nil {
			continue
		}
		if from.Local && s.linkLocal(file, digest) {
			continue
		}
		if from.Replica != "" {
			body, err := from.Replicas.Request(ctx, from.Replica, http.MethodGet, blobPath(group, digest), nil)
			if g.store(file, digest, body, err) {
				continue
			}
			from.Replica = "" // so that a replica that is down costs one timeout
		}
		if from.Builder != nil {
			body, err := from.Builder.Open(ctx, digest)
			if errors.Is(err, ErrAbsent) { // it is a service's files, and no part of an image
				g.Missing = append(g.Missing, digest)
				continue
			}
			if g.store(file, digest, body, err) {
				continue
			}
			from.Builder = nil
		}
		g.Missing = append(g.Missing, digest)
	}
	return g
}

// store writes the response to a request for a blob, and reports whether that has worked.
func (g *Gathered) store(file, digest string, body io.ReadCloser, err error) bool {
	if err == nil {
		err = Write(file, digest, body)
		_ = body.Close() // it was only read
	}
	if err != nil {
		g.Problem = err.Error()
	}
	return err == nil
}

// linkLocal makes file a hard link to an intact copy that this node has, and reports whether it could.
// Nothing ever writes into such a copy, so they can share their space.
func (s Store) linkLocal(file, digest string) bool {
	ofGroups, _ := filepath.Glob(s.File("*", digest)) // the pattern is valid
	for _, other := range append([]string{boxconn.BlobFile(s.Root, digest)}, ofGroups...) {
		if hasDigest(other, digest) && link(other, file) == nil {
			return true
		}
	}
	return false
}

func hasDigest(file, digest string) bool {
	content, err := os.Open(file)
	if err != nil {
		return false
	}
	defer func() { _ = content.Close() }() // it was only read
	sum := sha256.New()
	_, err = io.Copy(sum, content)
	return err == nil && fmt.Sprintf("%x", sum.Sum(nil)) == digest
}

func link(existing, file string) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	keepAwhile(existing) // both names have one time, by which Sweep goes
	if err := os.Link(existing, file); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(file))
}
