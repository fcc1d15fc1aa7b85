package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A query says which objects a pack is to have.
type query struct {
	head    string
	depth   int    // of the history; 0 is all
	earlier string // leaves out all that leads to this commit
	filter  string // as for git rev-list; a server may lack it
}

// Snapshot returns a pack with the branch's newest commit and its files, without its history.
func (r Repository) Snapshot(ctx context.Context, head string) ([]byte, error) {
	return r.fetch(ctx, query{head: head, depth: 1})
}

// SmallSnapshot is Snapshot without the files of 64 KiB or more, if the server can filter.
func (r Repository) SmallSnapshot(ctx context.Context, head string) ([]byte, error) {
	return r.fetch(ctx, query{head: head, depth: 1, filter: "blob:limit=65536"})
}

// Blobs returns a pack with some files. A server with version 0 of the protocol may refuse that, although it can filter.
func (r Repository) Blobs(ctx context.Context, ids []string) (pack []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	err = r.converse(ctx, "version=2", func(s session, o offer) error {
		request := o.wants(ids) + flush + packet("done")
		if o.isVersion2 {
			request = packet("command=fetch") + delimiter + packet("no-progress") + o.wants(ids) + packet("done") + flush
		}
		response, err := s.ask(request)
		if err != nil {
			return err
		}
		pack, err = readPack(response)
		return err
	})
	return pack, err
}

// History returns a pack with the commits that lead to the branch's newest one, except those that lead to an earlier one too.
func (r Repository) History(ctx context.Context, head, earlier string) ([]byte, error) {
	return r.fetch(ctx, query{head: head, earlier: earlier, filter: "blob:none"})
}

// Trees returns a pack with the branch's newest commits and all their directories. A depth of 1 is the head alone.
func (r Repository) Trees(ctx context.Context, head string, depth int) ([]byte, error) {
	return r.fetch(ctx, query{head: head, depth: depth, filter: "blob:none"})
}

func (r Repository) fetch(ctx context.Context, q query) (pack []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	err = r.converse(ctx, "", func(s session, o offer) error {
		if o.head != q.head {
			return errors.New("the branch has moved meanwhile")
		}
		if o.lacks("side-band-64k") || o.lacks("shallow") {
			return errors.New("the server lacks the capabilities side-band-64k and shallow")
		}
		response, err := s.ask(o.request(q))
		if err != nil {
			return err
		}
		if q.depth > 0 { // the list of shallow commits comes first, and ends with a flush
			if _, err := readPack(response); err != nil {
				return err
			}
		}
		pack, err = readPack(response)
		return err
	})
	return pack, err
}

func (o offer) lacks(capability string) bool { return !slices.Contains(o.capabilities, capability) }

// wants begins a request. Azure DevOps insists on multi_ack, which only changes lines that readPack skips.
func (o offer) wants(ids []string) string {
	known := []string{"multi_ack", "multi_ack_detailed", "side-band-64k", "ofs-delta", "no-progress", "shallow", "filter"}
	first := append([]string{"want", ids[0]}, slices.DeleteFunc(known, o.lacks)...)
	lines := []string{packet(strings.Join(first, " "))}
	for _, id := range ids[1:] {
		lines = append(lines, packet("want "+id))
	}
	return strings.Join(lines, "")
}

func (o offer) request(q query) string {
	request := o.wants([]string{q.head})
	if q.depth > 0 {
		request += packet(fmt.Sprint("deepen ", q.depth))
	}
	if q.filter != "" && !o.lacks("filter") {
		request += packet("filter " + q.filter)
	}
	request += flush
	if q.earlier != "" {
		request += packet("have " + q.earlier)
	}
	return request + packet("done")
}
