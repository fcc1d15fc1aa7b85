package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The files refusals*.go decide whether a wanted state is allowed. Each type has the facts for one decision. Package facts
// fills it while it drafts that state, and reads no further after a refusal. A refusal names a way on.

// A Loss is the data of an application on nodes that are down or gone.
type Loss struct {
	Application string
	Services    []string // that have such data
	IsOnOneNode bool     // the application as a whole is pinned to a node
}

// advise says how the application goes on, on the node to, if that data has no backup.
func (l Loss) advise(words advice.Words, to string) string {
	options := lists.FlatMap(l.Services, func(name string) []string { return []string{"--empty-volumes", name} })
	if !l.IsOnOneNode {
		return "wait for that node or, to start without the data, change the constraints and deploy with " + strings.Join(options, " ")
	}
	return "wait for that node or, to start without the data, run " + words.OfAppctl().Quote("deploy", l.Application, append([]string{"--node", to}, options...)...)
}

// A BackupSelection names the services whose backups are to be taken, listed or restored.
type BackupSelection struct {
	Named          []string // by the operator; empty for all
	WithBackups    []string
	HasDestination bool // the cluster has a setting for backups
	HasLostNode    bool
	Loss           Loss
}

// Services returns the selected services. It refuses a service without backups, and an empty selection.
func (b BackupSelection) Services(words advice.Words) ([]string, error) {
	subject, why := words.Subject(b.Loss.Application), "; it has no data to save, or has opted out"
	if !b.HasDestination {
		why = "; 'appctl backups DESTINATION' gives the cluster a destination, which a new cluster also needs before a restore"
	}
	switch unknown := without(b.Named, b.WithBackups); {
	case len(unknown) > 0:
		return nil, fmt.Errorf("%s has no service %q with backups%s", subject, unknown[0], why)
	case len(b.WithBackups) == 0 && b.HasLostNode:
		return nil, fmt.Errorf("no service of %s has backups, and a node with its data is down or gone; %s", subject, b.Loss.advise(words, "NODE"))
	case len(b.WithBackups) == 0:
		return nil, fmt.Errorf("no service of %s has backups%s", subject, why)
	}
	return among(b.WithBackups, b.Named), nil
}

// among returns the names that the operator has chosen, in their order in all. No choice stands for all.
func among(all, chosen []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return len(chosen) > 0 && !slices.Contains(chosen, name) })
}

// Definitions are some services of an application.
type Definitions struct {
	Application string
	Services    []project.Service
}

// CheckSavable refuses the backup of a service that cannot give its dump.
func (d Definitions) CheckSavable(words advice.Words) error {
	for _, s := range d.Services {
		if s.IsStopped() && len(s.Tasks().Backup.Dump) > 0 {
			return fmt.Errorf("service %s is stopped, and has to run for its dump; first run %s", s.Name, words.Quote("start", d.Application, s.Name))
		}
	}
	return nil
}

// CheckJobs refuses a name that is no job.
func (d Definitions) CheckJobs(words advice.Words, names []string) error {
	for _, name := range names {
		if !slices.ContainsFunc(d.Services, func(s project.Service) bool { return s.Name == name && s.Tasks().Job != nil }) {
			return fmt.Errorf("%s has no service %q with x-corebox.schedule", words.Subject(d.Application), name)
		}
	}
	return nil
}

// CheckRestarts refuses a restart of nothing, or of a named service that does not keep running. chosen counts the intent's services.
func (f Facts) CheckRestarts(i Intent, chosen int) error {
	if len(f.Restarts) == 0 || len(i.Services) > 0 && len(f.Restarts) < chosen {
		const format = "only a service that keeps running can be restarted; %s starts a stopped one, and %s runs one once"
		return fmt.Errorf(format, i.Words.Quote("start", f.Now.Name), i.Words.Quote("run", f.Now.Name))
	}
	return nil
}

// A Conversion upgrades the database of an intent to another major version.
type Conversion struct {
	HasData    bool // the service has data now, and the wanted project has the service too
	KeepsImage bool
	IsDeployer bool
	Node       string // that has the data; "" if each node has its own
}

// Check refuses what is known before the wanted project is placed.
func (c Conversion) Check(i Intent) error {
	switch {
	case !c.HasData:
		return fmt.Errorf("--upgrade-database: %s has no service %q that has data now, and stays", i.Application, i.Database)
	case c.KeepsImage: // so nothing is converted
		return nil
	case c.IsDeployer:
		return errors.New("--upgrade-database needs the role operator")
	case i.NoWait:
		return errors.New("--upgrade-database has to wait for the rollout; leave --no-wait out")
	case c.Node == "":
		return fmt.Errorf("--upgrade-database: service %s has data of its own on each node", i.Database)
	}
	return nil
}

// CheckStays refuses a conversion that would also move the database.
func (c Conversion) CheckStays(i Intent, now, wanted project.DataNode) error {
	if wanted != now {
		return fmt.Errorf("--upgrade-database: service %s would leave %s; move it before or after the upgrade", i.Database, now.Node)
	}
	return nil
}
