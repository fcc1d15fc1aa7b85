package printer

import (
	"fmt"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Members writes a list of members.
func (p *Printer) Members(r *pb.MemberListResponse) error {
	if p.format != "simple" && p.format != "table" {
		return p.print(r, nil)
	}
	rows := [][]string{{"ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"}}
	for _, m := range r.GetMembers() {
		status := "started"
		if m.GetName() == "" {
			status = "unstarted"
		}
		rows = append(rows, []string{
			hexadecimal(m.GetID()), status, m.GetName(),
			strings.Join(m.GetPeerURLs(), ","), strings.Join(m.GetClientURLs(), ","), fmt.Sprint(m.GetIsLearner()),
		})
	}
	p.rows(rows)
	return nil
}
