package channel

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// conditionalWrites says what a bucket does with If-Match and If-None-Match.
type conditionalWrites int

const (
	heeded conditionalWrites = iota
	ignored
	refused
)

// A bucket is as much of S3 as a publisher uses.
type bucket struct {
	conditions conditionalWrites
	mu         sync.Mutex
	objects    map[string]object
}

type object struct {
	data     []byte
	modified time.Time
}

func (o object) etag() string { return `"` + hashOf(o.data)[:32] + `"` }

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func (b *bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	name := strings.TrimPrefix(r.URL.Path, "/updates/")
	o, found := b.objects[name]
	switch {
	case r.Method == http.MethodPut:
		b.put(w, r.Header, name, object{data, time.Now()})
	case r.Method == http.MethodDelete:
		delete(b.objects, name)
		w.WriteHeader(http.StatusNoContent)
	case name == "":
		b.list(w)
	case !found:
		refuse(w, http.StatusNotFound, "NoSuchKey")
	default:
		w.Header().Set("ETag", o.etag())
		http.ServeContent(w, r, name, o.modified, strings.NewReader(string(o.data)))
	}
}

func (b *bucket) put(w http.ResponseWriter, header http.Header, name string, o object) {
	old, found := b.objects[name]
	match, noneMatch := header.Get("If-Match"), header.Get("If-None-Match")
	isTaken := noneMatch != "" && found
	hasMoved := match != "" && match != old.etag()
	switch {
	case b.conditions == refused && match+noneMatch != "":
		refuse(w, http.StatusNotImplemented, "NotImplemented")
	case b.conditions == heeded && (isTaken || hasMoved):
		refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
	default:
		b.objects[name] = o
		w.Header().Set("ETag", o.etag())
	}
}

func (b *bucket) list(w io.Writer) {
	var rows strings.Builder
	for _, name := range slices.Sorted(maps.Keys(b.objects)) {
		o := b.objects[name]
		_, _ = fmt.Fprintf(&rows, "<Contents><Key>%s</Key><Size>%d</Size><LastModified>%s</LastModified></Contents>", name, len(o.data), o.modified.UTC().Format(time.RFC3339))
	}
	_, _ = fmt.Fprintf(w, "<ListBucketResult><IsTruncated>false</IsTruncated>%s</ListBucketResult>", &rows)
}

func (b *bucket) passDay() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name, o := range b.objects {
		b.objects[name] = object{o.data, o.modified.Add(-25 * time.Hour)}
	}
	return nil
}
