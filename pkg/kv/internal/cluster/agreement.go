package cluster

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/membershippb"
)

// Feature levels say which log entries a version of kvd can apply. A new kind of entry, or a
// new meaning of an old one, gets the next level, and is proposed only while Agreement.Level
// has reached it. Level 0 is the first release.
const (
	// LevelFounding members store an Agreement, and stop at entries that they do not know.
	LevelFounding = 1
	// FeatureLevel is the level of this version.
	FeatureLevel = LevelFounding
)

// An Agreement is what the members share beyond etcd's cluster state.
type Agreement struct {
	Level    int      `json:"level"` // the lowest feature level of any member
	Founding Founding `json:"founding,omitzero"`
}

// A Founding is the start of one history. The cluster ID cannot tell histories apart: it follows
// from the configuration, so members that lost their data arrive at the same one again.
type Founding struct {
	ID   uint64 `json:"id"`   // random; 0 until the first is committed
	Time int64  `json:"time"` // Unix nanoseconds
	// Retention is how long history is kept by members that are not told otherwise; 0 keeps all.
	Retention time.Duration `json:"retention,omitempty"`
}

// Foreign reports whether both foundings are known and differ.
func (f Founding) Foreign(other Founding) bool { return f.ID != 0 && other.ID != 0 && f.ID != other.ID }

// Request returns the log entry for an agreement. It sets the name of member 0, which does not
// exist, so at level 0 it is a valid entry without an effect.
func (a Agreement) Request() (*etcdserverpb.InternalRaftRequest, error) {
	data, err := json.Marshal(a)
	return &etcdserverpb.InternalRaftRequest{ClusterMemberAttrSet: &membershippb.ClusterMemberAttrSetRequest{
		MemberAttributes: &membershippb.Attributes{Name: string(data)},
	}}, err
}

// Merge returns the agreement after an encoded one was committed. The first founding stays.
func (a Agreement) Merge(data []byte) (Agreement, error) {
	var next Agreement
	if err := decodeStrictly(data, &next); err != nil {
		return a, err
	}
	next.Founding = cmp.Or(a.Founding, next.Founding)
	return next, nil
}

// A Report is what a member says about itself. At level 0 it is empty.
type Report struct {
	Cluster   uint64    `json:"cluster"`
	Member    uint64    `json:"member"`
	Level     int       `json:"level"` // its FeatureLevel
	Agreement Agreement `json:"agreement"`
	Applied   uint64    `json:"applied"`
	DiskLow   bool      `json:"diskLow"`
	Stopping  bool      `json:"stopping"`
}

// Fit reports whether the member should be given a vote or the leadership.
func (r Report) Fit() bool { return !r.DiskLow && !r.Stopping }

// Negotiate returns the agreement that the reports call for, and whether to propose it. The
// level rises only when every member reports, and falls as soon as one was rolled back. A
// cluster from before LevelFounding gets the founding fresh. applied is the caller's index.
func (c *Cluster) Negotiate(reports map[uint64]Report, applied uint64, fresh Founding) (next Agreement, propose bool) {
	next = Agreement{Level: FeatureLevel, Founding: c.Agreement.Founding}
	caughtUp := true
	for _, m := range c.Members {
		r, ok := reports[m.ID]
		if !ok {
			r.Level = c.Agreement.Level
		}
		next.Level = min(next.Level, r.Level)
		next.Founding = cmp.Or(next.Founding, r.Agreement.Founding)
		current := ok && r.Applied >= applied
		caughtUp = caughtUp && current
		// It ran at level 0 when the agreement passed.
		propose = propose || current && r.Level >= LevelFounding && r.Agreement != c.Agreement
	}
	if caughtUp && next.Level >= LevelFounding {
		next.Founding = cmp.Or(next.Founding, fresh)
	}
	return next, propose || next != c.Agreement
}

// Unused reports whether no member has ever served clients.
func (c *Cluster) Unused() bool {
	return !slices.ContainsFunc(c.Members, func(m *etcdserverpb.Member) bool { return len(m.ClientURLs) > 0 })
}
