package catalog

import (
	"bytes"
	"context"
	"io"

	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// A Treatment says how much a directory may do to one group. A command gives each group the zero value.
// A replica remembers what has become of the group's content before, and chooses from that.
type Treatment int

// The treatments.
const (
	// Roll resolves the tags, and stores a revision unless the group has that and it has not failed.
	Roll Treatment = iota
	// Retry is Roll with the images that the tags have stood for so far.
	Retry
	// Restore is Retry, except that a revision which has failed is not run again.
	Restore
	// Compare stores nothing. The group counts as unchanged if it has the content, and as overruled otherwise.
	Compare
	// Await only follows the revision that the group has.
	Await
	// Leave does nothing.
	Leave
)

// isDormant reports whether a group gets a revision only if it is a config that another must change together with.
func (t Treatment) isDormant() bool { return t == Await || t == Leave }

// Wanted is what a directory has for a group.
type Wanted struct {
	Group string
	File  string // relative to the directory; empty for a deletion
	// Content is a digest of its files and variables.
	Content string
	History rollout.Group
}

// deletedContent is the content of a group that the directory no longer has.
const deletedContent = "deleted"

// treat reads a group without a registry, and asks for its treatment. The draft of a project cannot be stored.
func (c *Catalog) treat(ctx context.Context, r DirectoryRequest, name string, s source) (Draft, error) {
	if r.Treat == nil {
		return Draft{}, nil
	}
	var warnings bytes.Buffer
	log := s.Log
	s.Log, s.isOffline = &warnings, true
	d, _, err := c.read(ctx, name, s)
	if err != nil { // otherwise the next reading prints them
		_, _ = io.Copy(log, &warnings) // the failure is what counts
		return d, err
	}
	d.treatment = r.Treat(Wanted{Group: name, File: r.fileOf(s.Files[0]), Content: d.content, History: c.Groups[name]})
	return d, nil
}
