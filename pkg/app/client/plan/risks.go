package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/exposure"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Risk is a finding of a plan: something that the plan takes away, exposes or cannot take back. Its Kind has a Class.
type Risk struct {
	Kind    Kind
	Service string
	// Object is the place of data, the domain, the port or the variable that the risk is about.
	Object string
	// Detail is a node, an origin of data or a cause, as the Kind says.
	Detail string
	// HasBackup says that a backup has the data of DataStranded.
	HasBackup bool
	// IsOfAll says that the whole application lacks its data, as in a new cluster, or has to be restored together.
	IsOfAll bool
	// IsCopy says that DataReplaced brings the data of another application.
	IsCopy bool
	// IsNodeLost says that the data which DataReplaced gives up is on a node that is down or gone.
	IsNodeLost bool
	// IsRename says that the container of DataDiscarded belongs to the former name of the application.
	IsRename bool
	// Guard says what a port leads to. Detail then has the entry of a Compose file that makes it public.
	Guard project.Guard
}

// A Kind classifies a Risk. A question names the first kind that it is about, in this order.
type Kind int

// The kinds. Each needs a sentence in Risk.Text, and a row in classes.go. Downtime stays the last.
const (
	ApplicationRemoved Kind = iota
	DataReplaced            // by data of an earlier time; Detail is its origin
	DataConverted           // for another major version of its database
	OldStops                // the project on the host in Detail, which the application moves in from
	OldPauses               // the same for a rehearsal
	OldClientsLose          // the Service on the old host; Detail names the projects there that use it
	RunsTwice               // on that host, and here
	DomainElsewhere         // it still leads to that host
	VariablesDiffer         // from the variables on that host
	WritesMisled            // the name in Object leads a client to the wrong store; Detail is the sentence
	DataOfTwin              // the application uses the server in Detail just as the application in Object does
	LoginOutdated           // the variables in Object go back, and the server in Detail does not
	NameAmbiguous           // the same, where no write is known to go astray
	CopyMet                 // the application joins a network of its copy in Object, as Detail says
	ServiceTaken            // from the other applications in Detail
	OthersDataReplaced      // the Service has the data of those applications too
	ServiceRemoved
	DomainGoes
	PasswordGoes     // of the domain in Object
	PortTakenBack    // an exposed port of a running service is for the cluster only from now on
	PortExposedAgain // the reverse, with a definition of an earlier release
	MetadataCloses   // for the running services in Object
	MetadataOpensAgain
	SitePortCloses // to other applications, for the running services in Object
	SitePortOpensAgain
	WayOutCloses      // a service that has run is confined from now on; Object names the services
	WayOutOpens       // the reverse
	FilesClosed       // Object names the files of the Service that not every user can read any more
	FilesOpened       // the reverse
	OldPasswordLapses // that another proxy has asked for at the domain in Object; Detail names the setting
	OldFilterLapses   // the same for a filter of addresses
	OldGuardMayLapse  // the same for a setting whose effect is not known
	PasswordIgnored   // by a database that has data; Object is the variable, and Detail the statement that sets it
	PasswordComes     // before a domain that has been served to everybody
	SiteInterrupted   // because the proxy restarts or moves
	SiteStopped       // with the service behind its domain
	ServiceStopped    // Detail names its clients in the application, as for ScaledToZero
	ScaledToZero
	GroupEmptied   // the config in Object leaves its last node
	SecretsIgnored // by a deploy by hand of a followed project; Object names them
	VariableEmptied
	LoginsBlocked   // by a config for nodes; Detail says how
	DatabaseCloses  // its port in Object, to other hosts
	FilesLost       // Object names files that no commit has had
	SourceMissing   // of the relative mount in Object
	NodeRisk        // that the planner of the node in Object has found; Detail continues the name of the Service
	DataDiscarded   // with a container, which has the paths in Object in no mount; Detail is its node
	Irreversible    // a step that no revert undoes; Detail says why
	MayMigrate      // another image starts that can reach the data of the services in Object
	NoWayBack       // a failed upgrade leaves the data as the new version has made it; Detail says why
	ReplicationEnds // of a database; Detail continues the name of its Service
	DataGivenUp     // Detail is the node on which it stays
	DataOlder       // a copy from before comes into use; Detail is its node
	DataStranded    // its node, in Detail, leaves the cluster
	DataMissing     // the service has had data, and starts with none; Detail is a snapshot that has some
	DataSplit       // from the services that share it
	DataShared      // with another writer
	DataDowngrade   // an earlier image starts on it
	FilesReplaced   // what the service has written is overwritten with the project's files
	DataUnsaved     // no backup has it, although a step may change it, or a backup or a restore was asked for
	BackupSkipped   // none is taken first of the Service, or of any, although the data has backups; Detail says why
	DataCopied      // the application works with the data of the other one in Object
	BackupsEnd
	BackupsSuspended
	BackupsElsewhere // they go to another repository
	BackupsRekeyed   // they get another password, and the same repository
	BackupsExpire    // fewer snapshots are kept
	VisitsInClear    // between the proxy and the service behind the domain in Object; Detail names the two nodes
	TrafficInClear   // between a Service and its clients; Detail as before
	DatabaseOnHost   // where no private port can protect it
	PortForCluster   // although the file has it in ports
	PortOpens
	PortCloses
	VariableGoesBack // or a secret; Detail says which
	Superseded       // another command's change is given up; Object names that
	Downtime         // Detail names the other applications that use the Service
)

func has(risks []Risk, kinds ...Kind) bool {
	return slices.ContainsFunc(risks, func(r Risk) bool { return slices.Contains(kinds, r.Kind) })
}

// risks compares the two states. It knows the operator's overrides, and not the verb.
func risks(f Facts, i Intent) []Risk {
	all := slices.Concat(risksOfApplication(f), risksOfMovingIn(f), risksOfDomains(f), risksOfClearTraffic(f), risksOfNetworks(f))
	all = slices.Concat(all, risksOfOldProxies(f), risksOfServers(f, i), risksOfExposures(f), risksOfReplication(f), risksOfFiles(f), risksOfDiscards(f))
	for _, now := range f.Now.Services {
		all = append(all, risksOfLeaving(f, now)...)
		all = append(all, risksOfBackups(f, now)...)
	}
	for _, wanted := range f.Wanted.Services {
		all = append(all, risksOfData(f, wanted, i.Overrides.Of(wanted.Name))...)
		all = append(all, risksOfDefinition(f, wanted)...)
		all = append(all, risksOfLogins(f, i, wanted)...)
		if why := whyIrreversible(f, wanted); why != "" {
			all = append(all, Risk{Kind: Irreversible, Service: wanted.Name, Detail: why})
		} else {
			all = append(all, risksOfClient(f, wanted)...)
		}
	}
	all = withoutPlainPortRisks(all)
	for at, r := range all {
		if now, _ := f.Now.Find(r.Service); r.Kind == PortCloses && exposure.IsDatabase(now.Service) {
			all[at].Kind = DatabaseCloses
		}
	}
	slices.SortStableFunc(all, func(a, b Risk) int { return cmp.Compare(a.Kind, b.Kind) })
	return slices.Compact(all) // several nodes report the same
}

func risksOfApplication(f Facts) (all []Risk) {
	for _, how := range f.Lockouts {
		all = append(all, Risk{Kind: LoginsBlocked, Detail: how})
	}
	for _, line := range f.Lines {
		if line.IsRisk {
			all = append(all, Risk{Kind: NodeRisk, Service: line.Service, Object: line.Node, Detail: line.Text})
		}
	}
	if f.Transfer.ID != "" {
		all = append(all, Risk{Kind: Superseded, Object: f.Transfer.String()})
	}
	if f.IsRevision && f.Rolling.Number != 0 && f.Rolling.Digest != f.Wanted.Revision.Digest {
		all = append(all, Risk{Kind: Superseded, Object: fmt.Sprintf("the rollout of revision %d by %s", f.Rolling.Number, f.Rolling.Author)})
	}
	if len(f.IgnoredSecrets) > 0 {
		all = append(all, Risk{Kind: SecretsIgnored, Object: strings.Join(f.IgnoredSecrets, ", ")})
	}
	if len(f.Wanted.Services) == 0 && len(f.Now.Services)+len(f.Now.Revision.Services) > 0 { // also if its definitions cannot be read
		return append(all, Risk{Kind: ApplicationRemoved, Object: f.Now.Name})
	}
	for _, now := range f.Now.Services {
		wanted, stays := f.Wanted.Find(now.Name)
		switch {
		case !stays:
			all = append(all, Risk{Kind: ServiceRemoved, Service: now.Name})
		case wanted.IsStopped() && !now.IsStopped(), now.KeepsRunning() && len(wanted.Nodes) == 0:
			all = append(all, Risk{Kind: ServiceStopped, Service: now.Name, Detail: f.ownClients(now.Name)})
		case now.KeepsRunning() && wanted.Scale() == 0:
			all = append(all, Risk{Kind: ScaledToZero, Service: now.Name, Detail: f.ownClients(now.Name)})
		}
	}
	return all
}

func risksOfDomains(f Facts) (all []Risk) {
	kind, domains := DomainGoes, without(f.Now.domains(), f.Wanted.domains())
	if now, isProxy := f.Now.Find(project.ProxyService); isProxy && f.Now.Name == project.ProxyGroup && now.KeepsRunning() {
		wanted, _ := f.Wanted.Find(now.Name)
		restarts := f.Wanted.Revision.Digest != f.Now.Revision.Digest || len(f.Restarts) > 0
		leavesANode := len(without(now.Nodes, wanted.Nodes)) > 0 // a further node disturbs none of the others
		switch {
		case !wanted.KeepsRunning():
			domains = f.Proxy.Others
		case restarts, leavesANode:
			kind, domains = SiteInterrupted, f.Proxy.Served
		}
	}
	for _, host := range slices.Sorted(slices.Values(domains)) {
		all = append(all, Risk{Kind: kind, Object: host})
	}
	isLocked := project.LockedDomains(f.Wanted.routes())
	for _, wanted := range f.Wanted.Services {
		now, _ := f.Now.Find(wanted.Name)
		for _, route := range wanted.Routes {
			if isLocked[route.Host] {
				route.NeedsLogin = true
			}
			if losesPassword(f.last(), route) {
				all = append(all, Risk{Kind: PasswordGoes, Service: wanted.Name, Object: route.Name()})
			}
			if gainsPassword(f.Now, route) {
				all = append(all, Risk{Kind: PasswordComes, Service: wanted.Name, Object: route.Name()})
			}
			if now.KeepsRunning() && len(wanted.Nodes) > 0 && !wanted.KeepsRunning() {
				all = append(all, Risk{Kind: SiteStopped, Service: wanted.Name, Object: route.Name()})
			}
		}
	}
	return all
}

// losesPassword reports whether a route serves everybody, although its domain or its service has had a password.
func losesPassword(before State, route project.Route) bool {
	if route.IsLocked() || route.Redirect != "" {
		return false
	}
	covers := func(old project.Route) bool {
		return old.IsLocked() && (old.Host == route.Host || old.Service == route.Service)
	}
	return slices.ContainsFunc(before.routes(), covers)
}

func gainsPassword(before State, route project.Route) bool {
	wasOpen := func(old project.Route) bool { return old.Host == route.Host && !old.IsLocked() }
	return route.IsLocked() && slices.ContainsFunc(before.routes(), wasOpen)
}

// risksOfDefinition finds the ports that open or close, and the variables that lose their values or get earlier values back.
func risksOfDefinition(f Facts, wanted Service) (all []Risk) {
	now, _ := f.Now.Find(wanted.Name)
	all = risksOfPorts(now, wanted)
	empty := emptied(now.Service, wanted.Service)
	for _, name := range empty {
		all = append(all, Risk{Kind: VariableEmptied, Service: wanted.Name, Object: name})
	}
	for _, s := range returning(f, wanted) {
		if !slices.Contains(empty, s.name) {
			all = append(all, Risk{Kind: VariableGoesBack, Service: wanted.Name, Object: s.name, Detail: s.noun})
		}
	}
	return all
}

// returning finds the settings that get an earlier value back, also after a removal: a password that has leaked stays leaked.
// For a service that left in some earlier revision it finds each that has ever had another value.
func returning(f Facts, wanted Service) (all []setting) {
	var past []setting
	for _, earlier := range f.Earlier {
		if earlier.Name == wanted.Name {
			past = append(past, settings(earlier)...)
		}
	}
	last, existed := f.last().Find(wanted.Name)
	for _, s := range settings(wanted.Service) {
		changes := !slices.Contains(settings(last.Service), s)
		if !existed {
			changes = slices.ContainsFunc(past, func(other setting) bool { return other.noun == s.noun && other.name == s.name && other != s })
		}
		if changes && slices.Contains(past, s) {
			all = append(all, s)
		}
	}
	return all
}

// A setting is a value of a service that may be a password.
type setting struct{ noun, name, value string }

// settings returns the environment of a service and of its backups, and what its secrets are read from.
func settings(s project.Service) (all []setting) {
	add := func(noun string, values map[string]string) {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			all = append(all, setting{noun, name, values[name]})
		}
	}
	variables := s.Environment()
	maps.Copy(variables, s.Variables)
	add("variable", variables)
	if backup := s.Tasks().Backup; backup != nil {
		add("backup variable", backup.Environment)
	}
	if len(s.Password) > 0 {
		all = append(all, setting{"password", "for HTTPS", string(s.Password)})
	}
	for _, file := range s.Sums() {
		if name, isSecret := strings.CutPrefix(file.Path, "secrets/"); isSecret {
			all = append(all, setting{"secret", name, string(file.Data)})
		}
	}
	return all
}

// whyIrreversible is the one place that decides whether a change cannot be undone. It returns "" for a change that can.
// A node's planner knows best, because it sees what was written. For a node that has shown no plan, the definitions decide.
func whyIrreversible(f Facts, wanted Service) string {
	_, arrives := f.arrival(wanted.Name)
	if !f.IsRevision || arrives && !wanted.Once { // the data that arrives is a copy, and what it replaces is kept
		return ""
	}
	for _, step := range f.stepsOf(wanted.Name) {
		if step.Irreversible != "" {
			return step.Irreversible
		}
	}
	if f.isPlanned(wanted) {
		return ""
	}
	if migratesNow(f.Now, f.Wanted, wanted) {
		return "it is a migration"
	}
	last, exists := f.last().Find(wanted.Name)
	if !exists || cmp.Or(f.RanLast[wanted.Name], last.ImageDigest()) == wanted.ImageDigest() {
		return ""
	}
	return wanted.WhyNewImageIsIrreversible(f.Wanted.Name, f.Wanted.definitions())
}

// last returns the state that has last written the application's data.
func (f Facts) last() State {
	if len(f.Now.Services) == 0 {
		return f.Removed
	}
	return f.Now
}

// risksOfDowntime also counts the backups, whether they were asked for or come first.
func risksOfDowntime(f Facts, first Step) (all []Risk) {
	for _, wanted := range f.Wanted.Services {
		if goesDown(f, wanted, slices.Concat(first.Services, f.Saves)) && !slices.Contains(first.Spares, wanted.Name) {
			all = append(all, Risk{Kind: Downtime, Service: wanted.Name, Detail: describeClients(f.needsFor(wanted.Name))})
		}
	}
	return all
}

// goesDown reports whether a service that runs before and after has no container on some node in between.
func goesDown(f Facts, wanted Service, saves []string) bool {
	now, _ := f.Now.Find(wanted.Name)
	if !now.KeepsRunning() || !wanted.KeepsRunning() {
		return false
	}
	_, arrives := f.arrival(wanted.Name)
	changesPlace := !overlaps(now.Nodes, wanted.Nodes) || f.Now.Name != f.Wanted.Name
	isReplaced := slices.ContainsFunc(f.Lines, func(line Line) bool {
		// Where a service only leaves one of its nodes, the others go on serving. A standby has yet to start.
		counts := slices.Contains(wanted.Nodes, line.Node) || now.Lock != nil
		return counts && line.Service == wanted.Name && line.Step != nil && line.Step.Downtime
	})
	restsForBackup := slices.ContainsFunc(f.Now.Services, func(saved Service) bool {
		return slices.Contains(saves, saved.Name) && slices.Contains(f.stoppedByBackup(saved), now.Name)
	})
	return arrives || f.converts() || changesPlace || isReplaced || restsForBackup || slices.Contains(f.Restarts, wanted.Name)
}
