package plan

import (
	"net/netip"
	"slices"
	"strings"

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
	awaitsClient := slices.ContainsFunc(server.Dependencies(), func(d project.Dependency) bool { return d.Name == client.Name })
	isKnownDatabase := project.RoleOf(server.Name, server.Repository(), nil) == project.DatabaseRole
	return isKnownDatabase || !isProxy(server) && !awaitsClient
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
func (f Facts) closesForClient(i Intent) bool { return f.isAskedToClose(i) || f.closesByDefault(i) }

// isAskedToClose counts any change of any service that can reach a database. Nobody watches an automatic update.
func (f Facts) isAskedToClose(i Intent) bool {
	return slices.ContainsFunc(f.Wanted.Services, func(wanted Service) bool {
		mayStop := i.Verb == AutoUpdate || wanted.UpdateConfig().Order == project.StopFirst
		return mayStop && f.changesClient(wanted)
	})
}

// closesByDefault reports whether a deploy or a commit gives a new image to a user of a database, and no user declines downtime.
// A site speaks for its workers and its migration too.
func (f Facts) closesByDefault(i Intent) bool {
	hasNewImage := func(wanted Service) bool {
		now, _ := f.Now.Find(wanted.Name)
		return f.changesClient(wanted) && now.ImageDigest() != wanted.ImageDigest() && wanted.Tasks().Job == nil
	}
	if i.Verb != Deploy && i.Verb != Apply || !slices.ContainsFunc(f.Wanted.Services, hasNewImage) {
		return false
	}
	users := usersOfDatabases(f.Wanted)
	return slices.ContainsFunc(users, hasNewImage) && !slices.ContainsFunc(users, Service.DeclinesDowntime)
}

// usersOfDatabases returns the services that name one of the application's databases, and all others that can reach one and are
// no proxy. The address of a database may be in an image, or in a secret.
func usersOfDatabases(s State) []Service {
	members := map[string]project.Member{}
	for _, service := range s.Services {
		members[service.Name] = service.Member(s.Name)
	}
	names := func(client, server string) bool {
		isUsed := func(e project.Endpoint) bool { return overlaps(e.Names, members[client].Uses) }
		return slices.Contains(members[client].Awaits, strings.ToLower(server)) || slices.ContainsFunc(members[server].Endpoints, isUsed)
	}
	reaches := func(client Service) []string {
		return lists.Filter(databasesOf(client.Service, s.definitions()), func(name string) bool { return members[name].Role != project.SiteRole })
	}
	namesDatabase := func(client Service) bool {
		return slices.ContainsFunc(reaches(client), func(name string) bool {
			return names(client.Name, name) && (!isProxy(client.Service) || members[name].Role == project.DatabaseRole)
		})
	}
	certain := lists.Filter(s.Services, namesDatabase)
	return lists.Filter(s.Services, func(client Service) bool {
		isFront := isProxy(client.Service) || slices.ContainsFunc(certain, func(user Service) bool { return !user.Once && names(client.Name, user.Name) })
		return namesDatabase(client) || len(reaches(client)) > 0 && !isFront
	})
}

// isProxy goes by the name of a service, and by that of its image.
func isProxy(s project.Service) bool {
	proxies := []string{"proxy", "caddy", "envoy", "haproxy", "nginx", "traefik", "varnish"}
	return oldproxy.OfImage(s.ImageName()) != "" || slices.Contains(proxies, s.ImageName()) || slices.Contains(proxies, s.Name)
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
