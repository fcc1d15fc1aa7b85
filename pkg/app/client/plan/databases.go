package plan

import (
	"net/netip"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/client/internal/oldproxy"
	"github.com/corebox-os/corebox/pkg/app/neighbours"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides which data a service can migrate besides its own. See docs/adr/0213-transactions.md.

// databasesOf names the other services of an application whose data a service can reach through their servers.
func databasesOf(client project.Service, all []project.Service) []string {
	return project.NamesOf(lists.Filter(all, func(other project.Service) bool {
		return other.Name != client.Name && mayBeDatabaseOf(client, other) && canConnect(client, other)
	}))
}

// mayBeDatabaseOf counts any server with data, because any program can be a database. It leaves out a cache, and what stands
// in front of the client, such as a proxy with its certificates.
func mayBeDatabaseOf(client, server project.Service) bool {
	storage := server.RedisStorage()
	isCache := storage != nil && storage.IsCache()
	isBrief := server.Once || server.Tasks().Job != nil
	if len(server.WrittenData()) == 0 || isCache || isBrief {
		return false
	}
	isProxy := oldproxy.OfImage(server.ImageName()) != "" || slices.Contains([]string{"caddy", "haproxy", "nginx"}, server.ImageName())
	awaitsClient := slices.ContainsFunc(server.Dependencies(), func(d project.Dependency) bool { return d.Name == client.Name })
	isKnownDatabase := project.RoleOf(server.Name, server.Repository(), nil) == project.DatabaseRole
	return isKnownDatabase || !isProxy && !awaitsClient
}

// canConnect is true unless the definitions keep two services apart.
func canConnect(client, server project.Service) bool {
	if client.NetworkMode() == "none" {
		return false
	}
	from, to := project.Member{Endpoints: client.Endpoints("")}, project.Member{Endpoints: server.Endpoints("")}
	hasOwnNetworks := func(s project.Service, m project.Member) bool { return s.NetworkMode() == "" && len(m.Endpoints) > 0 }
	areApart := hasOwnNetworks(client, from) && hasOwnNetworks(server, to) && neighbours.SharedNetwork(from, to) == ""
	return !areApart || len(server.Ports()) > 0
}

// closesForClient reports whether a change is meant to be a transaction for the sake of a database that it leaves as it is.
// Nobody watches an automatic update. Any other change keeps serving, unless the owner has accepted a stop of that service.
func (f Facts) closesForClient(i Intent) bool {
	return slices.ContainsFunc(f.Wanted.Services, func(wanted Service) bool {
		mayStop := i.Verb == AutoUpdate || wanted.UpdateConfig().Order == project.StopFirst
		return mayStop && f.changesClient(wanted)
	})
}

// changesClient reports whether a service that can reach a database gets another image, command, variables or files.
func (f Facts) changesClient(wanted Service) bool {
	now, exists := f.Now.Find(wanted.Name)
	if !exists || wanted.isIdle() || f.Wanted.Name == project.ProxyGroup {
		return false
	}
	return !now.RunsLike(wanted.Service) && len(databasesOf(wanted.Service, f.Now.definitions())) > 0
}

// MayBeTransaction reports whether the plan needs to know if the data of the application can go back.
func (f Facts) MayBeTransaction(i Intent) bool {
	return f.IsRevision && len(f.Arrivals) == 0 && !i.NoBackup && (len(f.ChangedWithData()) > 0 || f.closesForClient(i))
}

// usedDatabases lists the databases outside the application to which a service's node has seen it connect, or returns "".
func (f Facts) usedDatabases(service string) string {
	servers := lists.FlatMap(f.stepsOf(service), func(step project.Step) []netip.AddrPort { return step.OutsideDatabases })
	slices.SortFunc(servers, netip.AddrPort.Compare)
	names := lists.Map(slices.Compact(servers), netip.AddrPort.String)
	return english.WordSeries(names, "and")
}
