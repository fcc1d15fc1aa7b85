package blobstore

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The link between a workstation and its cluster is slow, so a blob crosses it at most once. The client asks a replica to
// gather the blobs from inside the cluster, with a POST of a Wanted to GROUP/blobs. It then PUTs the blobs that are still missing,
// compressed. The other replicas gather theirs from the first. A blob is stored as it was BEFORE that compression, so
// every release can load it. delta.go says how a PUT leaves out what an earlier blob has.

const (
	// encoding is the Content-Encoding of a compressed PUT, and window the most memory that it takes to decompress.
	encoding = "zstd"
	window   = 8 << 20
	// parallelUploads is below maxTransfers, so that nodes can fetch their images meanwhile.
	parallelUploads = 4
	// shortUpload is the size up to which no progress is reported.
	shortUpload = 1 << 20
)

// Wanted asks a replica to gather blobs.
type Wanted struct {
	Digests []string `json:"digests"`
	Replica string   `json:"replica,omitempty"` // the name of a replica that has all these blobs
	Builder string   `json:"builder,omitempty"` // the name of a node whose engine has the blobs of images
	// Bases has, by the digest of a wanted blob, the digest of a similar blob of the group.
	Bases map[string]string `json:"bases,omitempty"`
}

// Gathered is the response to a Wanted.
type Gathered struct {
	Missing []string `json:"missing,omitempty"`
	Problem string   `json:"problem,omitempty"` // why a source that was named has failed
	// Pieces describes the bases of the missing blobs, by their own digests.
	Pieces map[string][]Piece `json:"pieces,omitempty"`
}

// A Blob is to be stored.
type Blob struct {
	Size    int64
	Content io.ReaderAt // nil if only the builder has it
}

// An Upload gives the blobs of a group to the replicas. Several goroutines call its functions.
type Upload struct {
	Replicas Replicas
	Group    string
	Blobs    map[string]Blob   // by digest
	Builder  *Engine           // or nil
	Bases    map[string]string // as in Wanted
	// Warn and Progress may be nil. Progress counts the bytes before their compression.
	Warn     func(text string)
	Progress func(bytes, total int64)

	sent, total atomic.Int64
}

// Run fails unless a majority of the replicas has all blobs, as of a key. The others copy them later.
func (u *Upload) Run(ctx context.Context) error {
	names := slices.Sorted(maps.Keys(u.Replicas.Addresses))
	wanted := Wanted{Digests: slices.Sorted(maps.Keys(u.Blobs)), Bases: u.Bases}
	if u.Builder != nil {
		wanted.Builder = u.Builder.Node.Name
	}
	if at := slices.Index(names, wanted.Builder); at > 0 { // it needs no transfer
		names[0], names[at] = names[at], names[0]
	}
	results := make([]error, len(names))
	var others sync.WaitGroup
	for i, name := range names {
		if wanted.Replica != "" {
			others.Go(func() { results[i] = u.fill(ctx, name, wanted) })
			continue
		}
		results[i] = u.fill(ctx, name, wanted)
		if results[i] == nil {
			wanted.Replica = name
		}
	}
	others.Wait()
	var failures []string
	for i, err := range results {
		if err != nil {
			failures = append(failures, fmt.Sprintf("%s: %v", names[i], err))
		}
	}
	if 2*len(failures) >= len(names) {
		return fmt.Errorf("cannot send the built images and large files to a majority of the replicas, on port %d: %s", layout.JoinPort, strings.Join(failures, "; "))
	}
	return nil
}

// fill returns when one replica has all blobs.
func (u *Upload) fill(ctx context.Context, replica string, wanted Wanted) error {
	gathered, err := u.gather(ctx, replica, wanted)
	if err != nil {
		return err
	}
	if gathered.Problem != "" && len(gathered.Missing) > 0 && u.Warn != nil {
		u.Warn(fmt.Sprintf("%s gets images or files through this host, because it could not copy them inside the cluster: %s", replica, gathered.Problem))
	}
	for _, digest := range gathered.Missing {
		u.total.Add(u.Blobs[digest].Size)
	}
	uploads, ctx := errgroup.WithContext(ctx)
	uploads.SetLimit(parallelUploads)
	for _, digest := range gathered.Missing {
		uploads.Go(func() error {
			if pieces := gathered.Pieces[u.Bases[digest]]; len(pieces) > 0 {
				if whileBusy(ctx, func() error { return u.put(ctx, replica, digest, pieces) }) == nil {
					return nil
				}
				// The base may have been deleted meanwhile.
			}
			return whileBusy(ctx, func() error { return u.put(ctx, replica, digest, nil) })
		})
	}
	return uploads.Wait()
}

// whileBusy repeats a request until the replica has time for it.
func whileBusy(ctx context.Context, request func() error) error {
	for {
		err := request()
		if !errors.Is(err, errBusy) || !clock.Sleep(ctx, time.Second) {
			return err
		}
	}
}

func (u *Upload) gather(ctx context.Context, replica string, wanted Wanted) (gathered Gathered, err error) {
	text, _ := json.Marshal(wanted) // strings always encode
	err = whileBusy(ctx, func() error {
		body, err := u.Replicas.Request(ctx, replica, http.MethodPost, u.Group+"/"+Blobs, bytes.NewReader(text))
		if err != nil {
			return err
		}
		defer func() { _ = body.Close() }() // it was only read
		return json.NewDecoder(io.LimitReader(body, MaxWanted)).Decode(&gathered)
	})
	// The builder's engine must not be asked for anything else in this operator's name.
	gathered.Missing = slices.DeleteFunc(gathered.Missing, func(digest string) bool { return !slices.Contains(wanted.Digests, digest) })
	return gathered, err
}

func (u *Upload) open(ctx context.Context, digest string) (io.ReadCloser, error) {
	if blob := u.Blobs[digest]; blob.Content != nil {
		return io.NopCloser(io.NewSectionReader(blob.Content, 0, blob.Size)), nil
	}
	if u.Builder == nil {
		return nil, fmt.Errorf("this host does not have the blob %.12s", digest)
	}
	return u.Builder.Open(ctx, digest)
}

// put sends a delta if it gets the pieces of the blob's base.
func (u *Upload) put(ctx context.Context, replica, digest string, base []Piece) error {
	content, err := u.open(ctx, digest)
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }() // it was only read
	body, writer := io.Pipe()
	request, err := u.Replicas.newRequest(ctx, replica, http.MethodPut, blobPath(u.Group, digest), body)
	if err != nil {
		return err
	}
	request.Header.Set("Content-Encoding", encoding)
	if base != nil {
		request.Header.Set(baseHeader, u.Bases[digest])
	}
	counted := &countingReader{Reader: content, upload: u}
	var sending sync.WaitGroup
	sending.Go(func() { writer.CloseWithError(compress(writer, counted, base)) })
	response, err := u.Replicas.send(request)
	_ = body.Close() // it never fails
	sending.Wait()
	if err != nil {
		u.sent.Add(-counted.bytes)
		return err
	}
	return response.Close()
}

func compress(to io.Writer, from io.Reader, base []Piece) error {
	packed, err := zstd.NewWriter(to, zstd.WithWindowSize(window))
	if err != nil {
		return err
	}
	if base != nil {
		err = writeDelta(packed, from, base)
	} else {
		_, err = io.Copy(packed, from)
	}
	return errors.Join(err, packed.Close())
}

// A countingReader reports the progress of one blob.
type countingReader struct {
	io.Reader
	upload *Upload
	bytes  int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.bytes += int64(n)
	sent, total := c.upload.sent.Add(int64(n)), c.upload.total.Load()
	if total > shortUpload && c.upload.Progress != nil {
		c.upload.Progress(sent, total)
	}
	return n, err
}

// Lacking returns those of some blobs that none of the Replicas has. It uploads nothing.
func (u *Upload) Lacking(ctx context.Context, digests []string) ([]string, error) {
	if len(digests) > 0 && len(u.Replicas.Addresses) == 0 {
		return nil, errors.New("no replica is up")
	}
	for replica := range u.Replicas.Addresses {
		if len(digests) == 0 {
			break
		}
		gathered, err := u.gather(ctx, replica, Wanted{Digests: digests})
		if err != nil {
			return nil, fmt.Errorf("cannot ask %s: %w", replica, err)
		}
		digests = gathered.Missing
	}
	return digests, nil
}
