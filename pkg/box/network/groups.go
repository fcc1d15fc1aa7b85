package network

import (
	"context"
	"net"
	"strings"

	"github.com/miekg/dns"
)

// A container of a Compose group has the alias GROUP + groupSuffix, and finds the group's services
// on other nodes by their Compose names. One with the alias SERVICE + balancedSuffix asks its
// neighbours to use all healthy instances of the service, and not only itself.
const (
	groupSuffix    = ".group.corebox"
	balancedSuffix = ".balanced.corebox"
)

// GroupNames returns the alias for a group's container that has these labels, if `docker compose run` has left it out
// or it has detours, and the names that stand for those.
func GroupNames(labels map[string]string) []string {
	group := labels["io.corebox.group"]
	lacksAlias := labels["com.docker.compose.oneoff"] == "True" || len(detourNames(labels)) > 0
	if group == "" || !lacksAlias {
		return detourNames(labels)
	}
	return append(detourNames(labels), group+groupSuffix)
}

// groupService returns the name in the cluster's zone to try before anything else, or "". The caller holds mu.
func (s *service) groupService(who *host, name string, isLocal bool) string {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	if who.Confined || name == "" || strings.Contains(name, ".") {
		return ""
	}
	if isLocal && len(s.lookup(who, name+balancedSuffix)) == 0 {
		return ""
	}
	for _, own := range who.Endpoints {
		for _, alias := range own.Names {
			if group, inGroup := strings.CutSuffix(alias, groupSuffix); inGroup {
				return group + "-" + strings.ReplaceAll(name, "_", "-") + ".service." + clusterZone
			}
		}
	}
	return ""
}

// askNode answers a query with the records of another name, or returns nil if noded has no such name.
func (r *resolver) askNode(q *dns.Msg, name, protocol string) *dns.Msg {
	if name == "" {
		return nil
	}
	renamed := q.Copy()
	renamed.Question[0].Name = name
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	reply, err := r.ask(ctx, renamed, protocol, net.JoinHostPort(NodeResolver, "53"), false)
	if err != nil || reply.Rcode != dns.RcodeSuccess {
		return nil
	}
	reply.Question, reply.Ns, reply.RecursionAvailable = q.Question, nil, true
	for _, record := range reply.Answer {
		record.Header().Name = q.Question[0].Name
	}
	reply.Truncate(replySize(q, protocol))
	return reply
}
