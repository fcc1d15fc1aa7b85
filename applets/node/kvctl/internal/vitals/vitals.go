// Package vitals compares what the members of a store say of themselves at two moments, and
// writes it as text: kvctl top shows that. It asks nobody.
package vitals

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/corebox-os/corebox/pkg/base/size"
)

// A Member is one at one moment.
type Member struct {
	Name     string
	Endpoint string
	ID       uint64
	Leader   uint64        // whom it follows
	Learner  bool          // it has no vote
	Latency  time.Duration // of a read that all have to agree on
	Revision int64
	Log      uint64 // last entry that it knows
	Applied  uint64 // last entry that it has applied
	Size     int64  // bytes of its file
	Used     int64  // of those
	Problem  string // why it did not answer, or its alarms
}

// A Moment is all of them.
type Moment struct {
	At      time.Time
	Members []Member
}

// Text writes a moment, with the changes since another one, which may be empty.
func Text(before, now Moment) string {
	var out strings.Builder
	revision, last, leader := int64(0), uint64(0), "none"
	for _, m := range now.Members {
		revision, last = max(revision, m.Revision), max(last, m.Log)
		if m.ID != 0 && m.ID == m.Leader {
			leader = m.Name
		}
	}
	fmt.Fprintf(&out, "revision %d, %s changes/s, leader %s\n\n", revision, rate(before.revision(), revision, now.At.Sub(before.At)), leader)
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "MEMBER\tENDPOINT\tROLE\tLATENCY\tBEHIND\tSIZE\tUSED\t")
	for _, m := range now.Members {
		if m.ID == 0 {
			fmt.Fprintf(table, "%s\t%s\tgone\t\t\t\t\t%s\n", m.Name, m.Endpoint, m.Problem)
			continue
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%d\t%s\t%s\t%s\n", m.Name, m.Endpoint, m.role(), latency(m.Latency),
			last-m.Applied, size.Human(uint64(m.Size)), size.Human(uint64(m.Used)), m.Problem)
	}
	table.Flush()
	return out.String()
}

func (m Moment) revision() (newest int64) {
	for _, one := range m.Members {
		newest = max(newest, one.Revision)
	}
	return newest
}

func (m Member) role() string {
	switch {
	case m.ID == m.Leader:
		return "leader"
	case m.Learner:
		return "learner"
	}
	return "follower"
}

func rate(before, now int64, passed time.Duration) string {
	if before == 0 || passed <= 0 {
		return "?"
	}
	return fmt.Sprintf("%.0f", float64(now-before)/passed.Seconds())
}

func latency(d time.Duration) string {
	if d == 0 {
		return "?"
	}
	return d.Round(10 * time.Microsecond).String()
}
