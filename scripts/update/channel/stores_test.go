package channel

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"
)

// A store is the destination of a channel.
type store struct {
	url     string                   // where nodes read
	dir     string                   // of a directory
	server  string                   // the URL of a bucket's or a registry's server
	at      func(gate string) string // the destination, for a publisher that reaches server through that URL
	open    func() (reader, error)
	remove  func(name string) error // nil if no file can get lost
	unlock  func() error            // stands for the time in which the lock of a dead publisher expires
	passDay func() error            // nil if its files cannot be made older
}

func serve(t *testing.T, handler http.Handler) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

const manifestType = "application/vnd.oci.image.manifest.v1+json"

func request(method, url, body string) ([]byte, error) {
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept", manifestType)
	r.Header.Set("Content-Type", manifestType)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	data, err := io.ReadAll(response.Body)
	switch {
	case response.StatusCode == http.StatusNotFound:
		return nil, fs.ErrNotExist
	case response.StatusCode >= 300:
		return nil, fmt.Errorf("%s %s: %s: %s", method, url, response.Status, data)
	}
	return data, err
}

func site(url string) func() (reader, error) {
	return func() (reader, error) {
		return func(name string) ([]byte, error) { return request(http.MethodGet, url+"/"+name, "") }, nil
	}
}

func inDirectory(t *testing.T) store {
	dir := t.TempDir()
	s := store{dir: dir, url: serve(t, http.FileServer(http.Dir(dir))), at: func(string) string { return dir }}
	s.open = site(s.url)
	s.remove = func(name string) error { return os.Remove(filepath.Join(dir, name)) }
	s.passDay = func() error {
		yesterday := time.Now().Add(-25 * time.Hour)
		return filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
			return errors.Join(err, os.Chtimes(name, yesterday, yesterday))
		})
	}
	return s
}

// bucketAt takes a server on which anybody may write to the bucket "updates".
func bucketAt(server string) store {
	s := store{server: server, url: server + "/updates", open: site(server + "/updates")}
	s.at = func(gate string) string { return "s3://updates?region=local&endpoint=" + gate }
	s.remove = func(name string) error {
		_, err := request(http.MethodDelete, s.url+"/"+name, "")
		return err
	}
	s.unlock = func() error { return s.remove(".lock") }
	return s
}

func inBucket(conditions conditionalWrites) func(*testing.T) store {
	return func(t *testing.T) store {
		b := &bucket{conditions: conditions, objects: map[string]object{}}
		s := bucketAt(serve(t, b))
		s.passDay = b.passDay
		return s
	}
}

// An artifact is the part of an OCI manifest that lists files.
type artifact struct {
	Layers []struct {
		Digest      string
		Annotations map[string]string
	}
}

// artifactAt returns the digests of a manifest's files, by name.
func artifactAt(server, reference string) (map[string]string, error) {
	data, err := request(http.MethodGet, server+"/v2/updates/manifests/"+reference, "")
	if err != nil {
		return nil, err
	}
	var a artifact
	err = json.Unmarshal(data, &a)
	digests := map[string]string{}
	for _, layer := range a.Layers {
		digests[layer.Annotations["org.opencontainers.image.title"]] = layer.Digest
	}
	return digests, err
}

func registryAt(server string) store {
	at := func(gate string) string { return "oci+" + gate + "/updates" }
	s := store{server: server, url: at(server), at: at}
	s.open = func() (reader, error) {
		digests, err := artifactAt(server, "repository")
		return func(name string) ([]byte, error) {
			if digests[name] == "" {
				return nil, fs.ErrNotExist
			}
			return request(http.MethodGet, server+"/v2/updates/blobs/"+digests[name], "")
		}, err
	}
	s.unlock = func() error {
		lock := server + "/v2/updates/manifests/repository.lock"
		taken, err := request(http.MethodGet, lock, "")
		if err == nil {
			_, err = request(http.MethodPut, lock, strings.Replace(string(taken), "taken", "given up", 1))
		}
		return err
	}
	return s
}

func inRegistry(t *testing.T) store {
	return registryAt(serve(t, registry.New(registry.Logger(log.New(io.Discard, "", 0)))))
}

func (s store) isRegistry() bool { return strings.HasPrefix(s.url, "oci") }
