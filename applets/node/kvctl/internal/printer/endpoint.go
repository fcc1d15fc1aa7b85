package printer

import (
	"fmt"
	"io"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Health is how an endpoint answered, and how fast.
type Health struct {
	Endpoint string `json:"endpoint"`
	Healthy  bool   `json:"health"`
	Took     string `json:"took"`
	Error    string `json:"error,omitempty"`
}

// Status is what the member behind an endpoint says of itself.
type Status struct {
	Endpoint string
	Status   *clientv3.StatusResponse
}

// Hash is the hash of the history of keys that the member behind an endpoint has.
type Hash struct {
	Endpoint string
	HashKV   *clientv3.HashKVResponse
}

// Health writes one line for each endpoint. In the format simple, those of the unhealthy
// ones go to errors.
func (p *Printer) Health(all []Health, errors io.Writer) error {
	switch p.format {
	case "simple":
		for _, h := range all {
			if h.Error == "" {
				fmt.Fprintf(p.Out, "%s is healthy: successfully committed proposal: took = %v\n", h.Endpoint, h.Took)
			} else {
				fmt.Fprintf(errors, "%s is unhealthy: failed to commit proposal: %v\n", h.Endpoint, h.Error)
			}
		}
	case "json":
		return p.json(all)
	case "fields":
		for _, h := range all {
			p.quoted("Endpoint", []byte(h.Endpoint))
			p.field("Health", h.Healthy)
			p.field("Took", h.Took)
			p.field("Error", h.Error)
			fmt.Fprintln(p.Out)
		}
	case "table":
		rows := [][]string{{"endpoint", "health", "took", "error"}}
		for _, h := range all {
			rows = append(rows, []string{h.Endpoint, fmt.Sprint(h.Healthy), h.Took, h.Error})
		}
		p.table(rows)
	default:
		return p.unsupported()
	}
	return nil
}

// Status writes the status of endpoints.
func (p *Printer) Status(all []Status) error {
	switch p.format {
	case "simple", "table":
		rows := [][]string{{
			"endpoint", "ID", "version", "storage version", "db size", "in use", "percentage not in use", "quota", "is leader", "is learner", "raft term",
			"raft index", "raft applied index", "errors", "downgrade target version", "downgrade enabled",
		}}
		for _, one := range all {
			rows = append(rows, statusRow(one))
		}
		p.rows(rows)
	case "json":
		return p.json(all)
	case "fields":
		for _, one := range all {
			p.statusFields(one)
		}
	default:
		return p.unsupported()
	}
	return nil
}

func statusRow(one Status) []string {
	s := one.Status
	free := int64(0)
	if s.DbSize > 0 {
		free = 100 - s.DbSizeInUse*100/s.DbSize
	}
	return []string{
		one.Endpoint, hexadecimal(s.Header.GetMemberId()), s.Version, s.StorageVersion,
		Bytes(s.DbSize), Bytes(s.DbSizeInUse), fmt.Sprintf("%d%%", free), Bytes(s.DbSizeQuota),
		fmt.Sprint(s.Leader == s.Header.GetMemberId()), fmt.Sprint(s.IsLearner),
		fmt.Sprint(s.RaftTerm), fmt.Sprint(s.RaftIndex), fmt.Sprint(s.RaftAppliedIndex), strings.Join(s.Errors, ", "),
		s.DowngradeInfo.GetTargetVersion(), fmt.Sprint(s.DowngradeInfo.GetEnabled()),
	}
}

func (p *Printer) statusFields(one Status) {
	s := one.Status
	p.header(s.Header)
	p.quoted("Version", []byte(s.Version))
	p.quoted("StorageVersion", []byte(s.StorageVersion))
	p.field("DBSize", s.DbSize)
	p.field("DBSizeInUse", s.DbSizeInUse)
	p.field("DBSizeQuota", s.DbSizeQuota)
	p.field("Leader", s.Leader)
	p.field("IsLearner", s.IsLearner)
	p.field("RaftIndex", s.RaftIndex)
	p.field("RaftAppliedIndex", s.RaftAppliedIndex)
	p.field("Errors", s.Errors)
	p.quoted("Endpoint", []byte(one.Endpoint))
	p.quoted("DowngradeTargetVersion", []byte(s.DowngradeInfo.GetTargetVersion()))
	p.field("DowngradeEnabled", s.DowngradeInfo.GetEnabled())
	fmt.Fprintln(p.Out)
}

// Hashes writes the hashes of endpoints.
func (p *Printer) Hashes(all []Hash) error {
	switch p.format {
	case "simple", "table":
		rows := [][]string{{"endpoint", "hash", "hash_revision"}}
		for _, one := range all {
			rows = append(rows, []string{one.Endpoint, fmt.Sprint(one.HashKV.Hash), fmt.Sprint(one.HashKV.HashRevision)})
		}
		p.rows(rows)
	case "json":
		return p.json(all)
	case "fields":
		for _, one := range all {
			p.header(one.HashKV.Header)
			p.quoted("Endpoint", []byte(one.Endpoint))
			p.field("Hash", one.HashKV.Hash)
			p.field("HashRevision", one.HashKV.HashRevision)
			fmt.Fprintln(p.Out)
		}
	default:
		return p.unsupported()
	}
	return nil
}

// rows writes a table, or its rows without a title as simple has them.
func (p *Printer) rows(rows [][]string) {
	if p.format == "table" {
		p.table(rows)
		return
	}
	for _, row := range rows[1:] {
		fmt.Fprintln(p.Out, strings.Join(row, ", "))
	}
}

// Bytes writes a size with two digits that matter: "20 kB", "2.1 GB".
func Bytes(n int64) string {
	if n < 10 {
		return fmt.Sprintf("%d B", n)
	}
	size, unit := float64(n), 0
	for size >= 1000 && unit < 6 {
		size /= 1000
		unit++
	}
	size = float64(int64(size*10+0.5)) / 10
	format := "%.0f %s"
	if size < 10 {
		format = "%.1f %s"
	}
	return fmt.Sprintf(format, size, []string{"B", "kB", "MB", "GB", "TB", "PB", "EB"}[unit])
}
