// Package discovery lets the first members of a cluster find each other: through another
// etcd, which keeps a list of them, or through DNS. Package daemon asks it before a member
// starts for the first time, and never again. It also hands out the URLs of new lists, so
// that a running store can be the one that is asked.
//
// The protocols are etcd's: its Documentation/v2/discovery_protocol.md, and the same with
// keys of v3.
package discovery

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

var (
	// ErrNoSize says that nobody has said how many members the cluster begins with: the
	// list was not made for it.
	ErrNoSize = errors.New("the discovery token has no cluster size: create a new one, for example with /new?size=3")
	// ErrFull says that the list has as many members as it wants. The member can still be
	// added to the running cluster.
	ErrFull = errors.New("the cluster is full: add this member to it, and start it with --initial-cluster-state=existing")
)

// A registry keeps the list of a new cluster's members.
type registry interface {
	// size returns how many members there will be, as it was written.
	size(ctx context.Context) (string, error)
	members(ctx context.Context) ([]entry, int64, error)
	// register adds a member. It is no error when it is there already.
	register(ctx context.Context, id, value string) error
	// wait returns when something has changed after an index of members.
	wait(ctx context.Context, index int64) error
}

// An entry is one member: its name and peer URLs, in the form of --initial-cluster.
type entry struct {
	id, value string
	created   int64
}

// fatal is an error that trying again does not cure.
type fatal struct{ error }

func (f fatal) Unwrap() error { return f.error }

// join adds a member to the list and returns the whole list when it is complete. It tries
// again while the registry cannot be reached.
func join(ctx context.Context, r registry, self string, log *logrus.Entry) (string, error) {
	for pause := time.Second; ; pause = min(2*pause, time.Minute) {
		all, err := try(ctx, r, self, log)
		if err == nil || errors.As(err, new(fatal)) || ctx.Err() != nil {
			return all, err
		}
		log.WithError(err).WithField("pause", pause).Warn("cannot query the discovery service")
		if !clock.Sleep(ctx, pause) {
			return "", ctx.Err()
		}
	}
}

func try(ctx context.Context, r registry, self string, log *logrus.Entry) (string, error) {
	text, err := r.size(ctx)
	if err != nil {
		return "", err
	}
	size, err := strconv.Atoi(text)
	if err != nil || size < 1 {
		return "", fatal{fmt.Errorf("invalid cluster size %q", text)}
	}
	id := identify(self)
	for registered := false; ; {
		found, index, err := r.members(ctx)
		if err != nil {
			return "", err
		}
		slices.SortFunc(found, func(a, b entry) int { return int(a.created - b.created) })
		first := found[:min(size, len(found))]
		mine := slices.ContainsFunc(first, func(e entry) bool { return e.id == id })
		switch {
		case mine && len(first) == size:
			return initialCluster(first)
		case !mine && len(first) == size:
			return "", fatal{ErrFull}
		case !mine && registered:
			return "", errors.New("this member's registration is missing from the discovery service")
		case !mine:
			if err := r.register(ctx, id, self); err != nil {
				return "", err
			}
			registered = true
			continue
		}
		log.WithFields(logrus.Fields{"found": len(first), "wanted": size}).Info("waiting for other members")
		if err := r.wait(ctx, index); err != nil {
			return "", err
		}
	}
}

// identify returns the name under which a member stands in the list, the same after a restart.
func identify(self string) string {
	hash := fnv.New64a()
	hash.Write([]byte(self))
	return strconv.FormatUint(hash.Sum64(), 16)
}

// initialCluster joins what the members wrote, if each has a name of its own.
func initialCluster(members []entry) (string, error) {
	owner := map[string]string{}
	var all []string
	for _, m := range members {
		for part := range strings.SplitSeq(m.value, ",") {
			name, url, ok := strings.Cut(part, "=")
			if !ok || url == "" {
				return "", fatal{fmt.Errorf("member %s registered %q, which is not of the form name=URL", m.id, part)}
			}
			if other, ok := owner[name]; ok && other != m.id {
				return "", fatal{fmt.Errorf("two members have the name %q", name)}
			}
			owner[name] = m.id
		}
		all = append(all, m.value)
	}
	return strings.Join(all, ","), nil
}
