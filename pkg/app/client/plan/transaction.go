package plan

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides whether an upgrade is a project.Transaction. Its data may go back unasked only if all of it can, and
// if nobody else can have written to it. See docs/adr/0213-transactions.md.

// asTransaction takes a plan that has its risks and its steps. It leaves a plan alone unless that has a backup first, and
// then stops a service with data or a client of a database for a change.
func (p Plan) asTransaction(f Facts, i Intent, first Step) Plan {
	stopsData := slices.ContainsFunc(f.ChangedWithData(), func(name string) bool {
		wanted, _ := f.Wanted.Find(name)
		return goesDown(f, wanted, nil)
	})
	isAskedFor := stopsData || f.isAskedToClose(i)
	if !isAskedFor && !f.closesByDefault(i) {
		return p
	}
	if !f.IsRevision || len(f.Arrivals) > 0 || f.Now.Name != f.Wanted.Name {
		return p
	}
	if !isAskedFor && !couldBeTransaction(f, i) {
		p.Risks = append(p.Risks, Risk{Kind: NoWayBack, Detail: whyNoTransaction(f, i)})
		return p
	}
	if len(first.Services) == 0 {
		return p
	}
	if why := obstacleToTransaction(f, i, first); why != "" {
		p.Risks = append(p.Risks, Risk{Kind: NoWayBack, Detail: why})
		return p
	}
	p.Transaction = project.Transaction{Node: f.Wanted.nodes()[0], Revision: f.Wanted.Revision.Number, Timeout: f.Wanted.Revision.Timeout}
	p.Risks = slices.DeleteFunc(p.Risks, func(r Risk) bool { return r.Kind == Irreversible || r.Kind == MayMigrate })
	p.Risks = append(p.Risks, furtherDowntime(f, p.Risks)...)
	p.Lines = linesOfTransaction(p.Lines)
	for at, step := range p.Steps {
		p.Steps[at].Optional = nil
		if step.Action == RollOut {
			p.Steps[at].Transaction = p.Transaction
		}
	}
	return p
}

// furtherDowntime names the services that only a transaction stops: those that would hand over, and the unchanged writers of data.
func furtherDowntime(f Facts, known []Risk) (all []Risk) {
	for _, wanted := range f.Wanted.Services {
		now, _ := f.Now.Find(wanted.Name)
		isReplaced := slices.ContainsFunc(f.stepsOf(wanted.Name), func(step project.Step) bool { return step.Action == project.Replace })
		storage := wanted.RedisStorage()
		writes := len(wanted.WrittenData()) > 0 && (storage == nil || !storage.IsCache())
		isKnown := slices.ContainsFunc(known, func(r Risk) bool { return r.Kind == Downtime && r.Service == wanted.Name })
		if now.KeepsRunning() && wanted.KeepsRunning() && (isReplaced || writes) && !isKnown {
			all = append(all, Risk{Kind: Downtime, Service: wanted.Name, Detail: describeClients(f.needsFor(wanted.Name))})
		}
	}
	return all
}

// willCloseForClient reports whether a change of a client is a transaction. Its backup may then stop services.
func willCloseForClient(f Facts, i Intent) bool {
	return f.closesForClient(i) && couldBeTransaction(f, i)
}

// couldBeTransaction reports whether nothing is in the way of one, if the backup before it may stop the site.
func couldBeTransaction(f Facts, i Intent) bool {
	return f.IsRevision && len(f.Arrivals) == 0 && whyNoTransaction(f, i) == ""
}

// whyNoTransaction is obstacleToTransaction for a change whose backup is not planned yet.
func whyNoTransaction(f Facts, i Intent) string {
	all := Step{Services: f.Now.NamesWhere(func(s Service) bool { return s.Tasks().Backup != nil })}
	switch {
	case len(all.Services) == 0:
		return "it has no backups"
	case i.NoBackup:
		return "of --no-backup"
	case f.Wanted.declinesBackupFirst():
		return "of x-corebox.backup-before-deploy"
	}
	return obstacleToTransaction(f, i, all)
}

// refusalOfInterruption keeps another change from ending a transaction by accident. That would cut its migration short, and the
// change would then run the migration again without a way back, because its plan takes the new version for the present one.
func refusalOfInterruption(f Facts, i Intent, first Step) error {
	isUp := func(node string) bool { return f.Hosts[node].IsUp }
	isUnderWay := f.IsInTransaction && slices.ContainsFunc(f.Now.nodes(), isUp)
	givesUp := i.Verb == Rollback || i.NoBackup || len(f.Wanted.Services) == 0
	waits := len(first.Services) > 0 // as its backup does
	if !isUnderWay || !f.IsRevision || givesUp || waits || f.Wanted.Revision.Digest == f.Rolling.Digest {
		return nil
	}
	const format = "nothing was changed, because %s is being upgraded, and may be migrating its data; wait until that has ended, or give it up with %s"
	return fmt.Errorf(format, f.Now.Name, i.Words.Quote("rollback", f.Now.Name))
}

// obstacleToTransaction completes the sentence "a failure does not take the data back, because ...", or returns "".
func obstacleToTransaction(f Facts, i Intent, first Step) string {
	nodes := slices.Compact(slices.Sorted(slices.Values(slices.Concat(f.Now.nodes(), f.Wanted.nodes()))))
	switch {
	case len(nodes) != 1:
		return "its services run on " + english.WordSeries(nodes, "and")
	case !slices.Contains(f.Planned, nodes[0]):
		return nodes[0] + " has not shown its plan"
	}
	for _, s := range slices.Concat(f.Wanted.Services, f.Now.Services) {
		if why := obstacleOfService(f, i, s); why != "" {
			return "service " + s.Name + " " + why
		}
	}
	for _, s := range f.Now.Services {
		if place := unsavedPlace(f, s, first); place != "" {
			return fmt.Sprintf("%s of service %s gets no backup first", place, s.Name)
		}
	}
	for _, need := range slices.Concat(f.needs(f.Now), f.needs(f.Wanted)) {
		isStore := need.Server.Role == project.DatabaseRole || need.Server.HasData && need.Server.Role != project.SiteRole
		switch {
		case need.Server.Application == f.Now.Name && isStore:
			return fmt.Sprintf("%s uses service %s too", need.Client, need.Server.Service)
		case need.Client.Application == f.Now.Name && isStore:
			return fmt.Sprintf("service %s uses %s, whose data would stay as it is", need.Client.Service, need.Server)
		}
	}
	return ""
}

// obstacleOfService takes a service of either state, and completes the sentence "service NAME ...".
func obstacleOfService(f Facts, i Intent, s Service) string {
	now, existed := f.Now.Find(s.Name)
	wanted, stays := f.Wanted.Find(s.Name)
	keepsPlaces := stays && slices.Equal(slices.Sorted(slices.Values(now.Data)), slices.Sorted(slices.Values(wanted.Data)))
	for _, step := range f.stepsOf(s.Name) {
		if step.OtherWriters != "" {
			return step.OtherWriters
		}
	}
	switch variable, servers := foreignDatabase(f, s), f.usedDatabases(s.Name); {
	case s.Lock != nil:
		return "has standbys"
	case stays && existed && now.RunsLike(wanted.Service) && isQueueInMemory(s):
		return "may have jobs only in memory, and a job that the new version takes would not come back; let it save to a volume, or evict keys if it is a cache"
	case f.Unsurveyed[s.Name] != "":
		return "could not be asked about its replication: " + f.Unsurveyed[s.Name]
	case len(f.Replication[s.Name].Subscriptions) > 0:
		return "has subscriptions, whose publishers do not send a change twice"
	case f.Replication[s.Name].Archives:
		return "archives its WAL, and the archive would keep that of the failed version"
	case existed && len(now.Data)+len(wanted.Data) > 0 && !keepsPlaces:
		return "does not keep the same volumes"
	case i.Overrides.Of(s.Name) != project.Consent{}:
		return "has an option for its data in this command"
	case variable != "":
		return fmt.Sprintf("names a database or a queue outside the application in %s, whose data would stay as it is", variable)
	case servers != "":
		return fmt.Sprintf("uses a database or a queue outside the application at %s, whose data would stay as it is", servers)
	}
	return entrance.Obstacle(s.Service)
}

// isQueueInMemory leaves out a Redis that may evict any key, and so is no place for jobs.
func isQueueInMemory(s Service) bool {
	storage := s.RedisStorage()
	savesNothing := len(s.WrittenData()) == 0 || storage != nil && storage.IsCache()
	return project.IsQueue(s.Name, s.Repository()) && savesNothing && !s.EvictsAnyKey()
}

// unsavedPlace returns data of a service that the backup before the upgrade lacks, or "". The node would have to copy all of it.
func unsavedPlace(f Facts, now Service, first Step) string {
	written, _ := f.placesOf(now.Name)
	for _, place := range written {
		isSaved := slices.ContainsFunc(f.Now.Services, func(s Service) bool {
			return slices.Contains(first.Services, s.Name) && slices.Contains(s.SavedData(), place)
		})
		if !isSaved && slices.Contains(now.Data, place) {
			return f.realName(place)
		}
	}
	return ""
}

// foreignDatabase returns a variable that leads a service to a database or a queue which the application does not have, or "".
// The new version would change that for good, and a job that it takes from there would be lost with the data.
func foreignDatabase(f Facts, s Service) string {
	const stores = `DB|DATABASE|DATASOURCE|POSTGRES(QL)?|PG|(MS|MY)?SQL|MARIADB|MONGO(DB)?|REDIS|VALKEY|AMQP|RABBITMQ|BROKER|QUEUE|KAFKA|NATS`
	isForStore := regexp.MustCompile(`(?i)(^|_)(` + stores + `)((_\w*)?HOST(NAME)?|_*(SERVERS?|ADDR(ESS)?|URL|URI|DSN|CONNECTION_?STRING))$|^ConnectionStrings(__|:)`)
	hasIPv6Host := regexp.MustCompile(`(?i)(^|[@/=])\[?[23f][0-9a-f]{3}:[0-9a-f]*:[0-9a-f:]+(\]|$)`)
	leadsToStore := regexp.MustCompile(`(?i)^(jdbc:)?(postgres(ql)?|mysql2?|mariadb|mongodb|sqlserver|rediss?|amqps?|nats)(\+\w+)?://`)
	own := []string{"localhost", "127.0.0.1"}
	for _, other := range slices.Concat(f.Now.Services, f.Wanted.Services) {
		own = append(own, strings.ToLower(other.Name))
		for _, e := range other.Endpoints(f.Wanted.Name) {
			for _, name := range e.Names {
				own = append(own, name, name+"."+strings.ToLower(e.Network))
			}
		}
	}
	for _, setting := range settings(s.Service) {
		isFile := strings.Contains(setting.value, "sqlite") || strings.HasPrefix(setting.value, "file:")
		namesStore := isForStore.MatchString(setting.name) || leadsToStore.MatchString(setting.value)
		if setting.noun != "variable" || !namesStore || isFile {
			continue
		}
		hosts := project.HostsIn(setting.name + "=" + setting.value)
		isOwn := func(host string) bool { return slices.Contains(own, host) }
		hasHost := len(hosts) > 0 || hasIPv6Host.MatchString(setting.value)
		if hasHost && !slices.ContainsFunc(hosts, isOwn) {
			return setting.name
		}
	}
	return ""
}

// linesOfTransaction corrects the lines of nodes that do not know yet that the old containers stop first, and that a failure
// takes their steps back.
func linesOfTransaction(lines []Line) []Line {
	lines = slices.Clone(lines)
	for at, line := range lines {
		if line.Step == nil {
			continue
		}
		step := *line.Step
		step.Irreversible = ""
		lines[at].Step = &step
		lines[at].Text, _, _ = strings.Cut(line.Text, project.CannotBeUndone)
		if step.Action == project.Replace && !step.Downtime {
			lines[at].Text, step.Downtime = "is replaced, with downtime", true
		}
	}
	return lines
}

func (s State) nodes() (all []string) {
	for _, service := range s.Services {
		all = append(all, without(service.Nodes, all)...)
	}
	return all
}
