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
		if !slices.Contains(o.capabilities, "side-band-64k") || !slices.Contains(o.capabilities, "shallow") {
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

func (o offer) request(q query) string {
	isLacking := func(name string) bool { return !slices.Contains(o.capabilities, name) }
	used := slices.DeleteFunc([]string{"side-band-64k", "ofs-delta", "no-progress", "shallow", "filter"}, isLacking)
	request := packet("want " + q.head + " " + strings.Join(used, " "))
	if q.depth > 0 {
		request += packet(fmt.Sprint("deepen ", q.depth))
	}
	if q.filter != "" && !isLacking("filter") {
		request += packet("filter " + q.filter)
	}
	request += flush
	if q.earlier != "" {
		request += packet("have " + q.earlier)
	}
	return request + packet("done")
}
