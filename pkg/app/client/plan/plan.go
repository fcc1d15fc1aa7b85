package plan

import (
	"cmp"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Plan is all that an intent would do. The question, --dry-run and the backup before a change read the same Risks.
type Plan struct {
	Application string
	// Services says what would run where, and what changes in each definition.
	Services []ServicePlan
	Steps    []Step
	// Lines are the steps, warnings and refusals of the nodes.
	Lines []Line
	// Risks are the findings of all classes.
	Risks []Risk
	// Health is what has to work afterwards for the command to succeed.
	Health judge.Health
	// Clients are judged afterwards too.
	Clients []Client
	// Excused are the services that are meant to run, and whose failure is only a warning, because the command is not
	// asked to repair them.
	Excused []string
	// Agreed has, for each node that has shown its plan, the services that may take a step that cannot be undone.
	// A node refuses any other such step. It is nil if the nodes cannot know yet, because data is still to arrive.
	Agreed map[string][]string
	// MayChangeData says that it runs a migration or another image, or brings other data. The present revision may not work on the
	// result, so a site that fails afterwards is no reason for a revert.
	MayChangeData bool
	// IsBrief says that the command leaves out the steps of each service and the progress of the backup. It is for an upgrade.
	IsBrief bool
	// Transaction is the zero value unless a failure of the rollout takes the data back too.
	Transaction project.Transaction
	// Refusal says why the plan must not run, and names a way on.
	Refusal error
}

// A Step is an action that package run takes. The Steps of a plan are in the order of their effects.
type Step struct {
	Action   Action
	Services []string
	Nodes    []string
	// Transaction is for RollOut. See Plan.Transaction.
	Transaction project.Transaction

	// The rest is for SaveFirst.

	Optional []string      // the Services whose failure is only warned of
	Spares   []string      // the services that must keep running
	Took     time.Duration // last time, or 0
	// SkipsDumps says that a database is saved only as files where that is enough. Only another image may be unable to read those.
	SkipsDumps bool
}

// An Action is the kind of a Step.
type Action int

// The actions.
const (
	EndTransfer  Action = iota // gives up another command's move or restore
	SaveFirst                  // backs up the data that a later step may change for good
	Save                       // backs up data, because that was asked for
	StartProxy                 // starts the proxy for HTTPS
	RemoveFormer               // removes the application under the name that it has had
	RollOut                    // stores the revision, and follows its rollout
	CopyData                   // copies the services' data from their node, and then rolls out
	StageData                  // has the nodes fetch data of an earlier time, and then rolls out
	ConvertData                // stops the application, has a node convert a database, and then rolls out
	MoveIn                     // copies the data from a host that is no node, stops the project there, and then rolls out
	StopProxy                  // stops the proxy, if no domain needs it then
	RestartOn                  // restarts one service on its nodes, one after the other
	RunOnce                    // runs a job
)

// Make returns the plan for an intent.
func Make(f Facts, i Intent) Plan {
	p := Plan{Application: f.Wanted.Name, Services: Compare(f.Now, f.Wanted), Lines: f.Lines, Agreed: agreed(f)}
	p.Risks = slices.Concat(risks(f, i), risksOfConfinement(f), risksOfReaders(f))
	slices.SortStableFunc(p.Risks, func(a, b Risk) int { return cmp.Compare(a.Kind, b.Kind) })
	first, unprotected, refusal := backUpFirst(f, i, p.Risks)
	p.Risks = slices.Concat(p.Risks, risksOfDowntime(f, first), unprotected)
	for at, r := range p.Risks {
		p.Risks[at].Object = f.realName(r.Object)
	}
	p.Steps = steps(f, first)
	p = p.asTransaction(f, i, first)
	p.MayChangeData = mayChangeData(f)
	isUpgrade := len(f.Now.Services) > 0 && len(f.Arrivals) == 0 && (p.MayChangeData || len(first.Services) > 0)
	p.IsBrief = i.IsBrief && !i.DryRun && isUpgrade
	p.Health = health(f, i, p)
	p.Clients = clients(f)
	p.Excused = excused(f, i, p.Health)
	p.Refusal = cmp.Or(refusalOfInterruption(f, i, first), refusalOfCopy(f), refusalOfOpenClient(f, i.Words), refusalOfNodes(f, i.Words), refusal)
	return p
}

func steps(f Facts, saveFirst Step) (all []Step) {
	if f.Transfer.ID != "" {
		all = append(all, Step{Action: EndTransfer})
	}
	if len(saveFirst.Services) > 0 {
		all = append(all, saveFirst)
	}
	if f.IsRevision {
		all = append(all, stepsOfRevision(f)...)
	}
	if len(f.Saves) > 0 {
		all = append(all, Step{Action: Save, Services: f.Saves})
	}
	for _, s := range f.Wanted.Services {
		if slices.Contains(f.Restarts, s.Name) {
			all = append(all, Step{Action: RestartOn, Services: []string{s.Name}, Nodes: s.Nodes})
		}
		if slices.Contains(f.Jobs, s.Name) {
			all = append(all, Step{Action: RunOnce, Services: []string{s.Name}, Nodes: s.Nodes})
		}
	}
	return all
}

func stepsOfRevision(f Facts) (all []Step) {
	rollOut := Step{Action: RollOut}
	for _, a := range f.Arrivals {
		s, _ := f.Wanted.Find(a.Service)
		rollOut.Services = append(rollOut.Services, a.Service)
		rollOut.Nodes = append(rollOut.Nodes, without(s.Nodes, rollOut.Nodes)...)
		switch {
		case f.Old != nil:
			rollOut.Action = MoveIn
		case a.IsConverted:
			rollOut.Action = ConvertData
		case a.Node == "":
			rollOut.Action = StageData
		default:
			rollOut.Action = CopyData
		}
	}
	if f.Now.Name != f.Wanted.Name {
		all = append(all, Step{Action: RemoveFormer})
	}
	all = append(all, rollOut)
	if !f.Proxy.IsManaged || f.Wanted.Name == project.ProxyGroup {
		return all
	}
	hasDomains := len(f.Wanted.domains()) > 0
	hadLastDomains := len(f.Now.domains()) > 0 && len(f.Proxy.Others) == 0
	start := Step{Action: StartProxy, Nodes: f.Proxy.Nodes}
	// A proxy that cannot start must not keep restored data away, and none can start while the application has its ports.
	startsLast := rollOut.Action == StageData || hasPortsOfProxy(f)
	switch {
	case hasDomains && !f.Proxy.IsServing && startsLast:
		return append(all, start)
	case hasDomains && !f.Proxy.IsServing:
		return slices.Insert(all, 0, start)
	case !hasDomains && hadLastDomains && f.Proxy.IsServing:
		return append(all, Step{Action: StopProxy})
	}
	return all
}

// hasPortsOfProxy reports whether some service now publishes the port 80 or 443 on a node of the proxy.
func hasPortsOfProxy(f Facts) bool {
	isOfProxy := func(p project.Port) bool { return p.Published == "80" || p.Published == "443" }
	return slices.ContainsFunc(f.Now.Services, func(service Service) bool {
		return !service.IsStopped() && overlaps(service.Nodes, f.Proxy.Nodes) && slices.ContainsFunc(service.Ports(), isOfProxy)
	})
}

// StopsAService reports whether one that runs now has no container afterwards.
func (p Plan) StopsAService() bool { return has(p.Risks, ServiceStopped, ScaledToZero) }

// PassesPause reports whether the plan rolls out although an operator has paused its group. A pause is for new configs. It
// must not hold up a way back, or a step during which services are down.
func (p Plan) PassesPause(i Intent) bool {
	bringsData := slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Action == MoveIn || s.Action == ConvertData })
	return bringsData || !slices.Contains([]Verb{Deploy, Apply, AutoUpdate}, i.Verb)
}

// StartsProxyLast reports whether the proxy for HTTPS starts only after the application has changed.
func (p Plan) StartsProxyLast() bool {
	return len(p.Steps) > 0 && p.Steps[len(p.Steps)-1].Action == StartProxy
}

// mayChangeData counts any other image, because a database may be anywhere.
func mayChangeData(f Facts) bool {
	return len(f.Arrivals) > 0 || slices.ContainsFunc(f.Wanted.Services, func(wanted Service) bool {
		now, _ := f.Now.Find(wanted.Name)
		return now.ImageDigest() != wanted.ImageDigest() || migratesNow(f.Now, f.Wanted, wanted)
	})
}

func agreed(f Facts) map[string][]string {
	if len(f.Arrivals) > 0 {
		return nil
	}
	byNode := map[string][]string{}
	for _, node := range f.Planned {
		byNode[node] = nil
	}
	for _, line := range f.Lines {
		if line.Step != nil && line.Step.Irreversible != "" {
			byNode[line.Node] = append(byNode[line.Node], line.Service)
		}
	}
	return byNode
}

// health expects what works now to go on working, and what the plan starts or changes to work too.
// A thorough command also vouches for all else that it names. A command that is meant to stop a service cannot know who needs that service.
func health(f Facts, i Intent, p Plan) (h judge.Health) {
	isThorough := habitOf(i).isThorough
	// DNS may not lead to this cluster yet, which is no failure of a restore, a start or a move from another host.
	h.OnEveryProxy = isThorough && i.Verb != Start && f.Old == nil
	mayStopOne := slices.Contains([]Verb{Stop, Scale, RemoveNode}, i.Verb)
	stopsOne := mayStopOne && p.StopsAService()
	for at, s := range f.Wanted.Services {
		if !s.KeepsRunning() {
			continue
		}
		_, arrives := f.arrival(s.Name)
		isRestarted := slices.Contains(f.Restarts, s.Name) && i.Verb != Rotate // a service may need several new secrets before it works
		isTouched := len(p.Services[at].Changes) > 0 || arrives || isRestarted
		isNamed := len(i.Services) == 0 || slices.Contains(i.Services, s.Name)
		if isTouched || slices.Contains(f.Working, s.Name) && !stopsOne || isThorough && isNamed {
			h.Services = append(h.Services, s.Name)
		}
		for _, route := range s.Routes {
			if slices.Contains(f.Proxy.Served, route.Name()) || h.OnEveryProxy {
				h.Domains = append(h.Domains, route.Name())
			}
		}
	}
	if f.Wanted.Name == project.ProxyGroup && len(h.Services) > 0 {
		h.Domains = f.Proxy.Served
	}
	if !stopsOne {
		h.Sites = sites(f, i, excused(f, i, h))
	}
	return h
}

// excused returns the services that are meant to run, and that a command is neither asked to repair nor expected to keep working.
func excused(f Facts, i Intent, h judge.Health) []string {
	repairs := slices.Contains([]Verb{Deploy, Apply, Rollback, Restore, Undo, Start, Restart}, i.Verb)
	return f.Wanted.NamesWhere(func(s Service) bool {
		isAsked := repairs && (len(i.Services) == 0 || slices.Contains(i.Services, s.Name))
		isMeantToRun := s.KeepsRunning() && !slices.Contains(f.Completed, s.Name)
		return isMeantToRun && !isAsked && !slices.Contains(h.Services, s.Name)
	})
}

// sites returns the sites that answer now. A command that may be meant as the repair of the other sites vouches for them too.
// The start or restart of a service is no such repair while an excused service is broken, which the sites may need.
func sites(f Facts, i Intent, excused []string) []string {
	isRestore := slices.ContainsFunc(f.Arrivals, func(a Arrival) bool { return a.Origin != "" })
	mayRepair := isRestore || (habitOf(i).isThorough || i.Verb == Restart) && len(excused) == 0
	if !mayRepair || f.Wanted.Name == project.ProxyGroup {
		return f.Proxy.Answering
	}
	return slices.Concat(f.Proxy.Served, without(f.Wanted.domains(), f.Proxy.Served))
}

func refusalOfNodes(f Facts, words advice.Words) error {
	refusals := Sentences(f.Lines, func(line Line) bool { return line.Fatal })
	if len(refusals) == 0 {
		return nil
	}
	return Listing(words.Subject(f.Now.Name)+" would fail, and was left as it is", refusals)
}
