package execute_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// An oracle knows what the operator has asked for, and what clients were told. It looks at the model's processes
// and directories, and never at the product's record, facts or verdicts.
type oracle struct {
	violation string // the first
	history   [][]string

	owed [roles]string // the location that has a role's acknowledged records
	lost [roles]bool   // a role's records were on a lost node, and are neither restored nor given up

	// Of the command that runs:
	givenUp                     [roles]string
	asked                       [roles]int // the version that may start on any data
	restoring                   *restoring
	mayMigrate                  bool
	agreed                      map[string]bool // the services whose irreversible steps were shown, if a plan was
	touched, down, irreversible map[string]bool // by service
}

func (o *oracle) log(words ...string) { o.history = append(o.history, words) }

func (o *oracle) check(holds bool, format string, args ...any) {
	if !holds && o.violation == "" {
		o.violation = fmt.Sprintf(format, args...)
		o.log("VIOLATION")
	}
}

func (o *oracle) acknowledge(b *box) {
	if b.location() != o.givenUp[b.role] {
		o.owed[b.role] = b.location()
	}
}

func (o *oracle) noteIrreversible(b *box) {
	o.irreversible[b.Service] = true
	o.check(o.agreed == nil || o.agreed[b.Service], "%s takes an irreversible step that was not shown", b.Name)
}

func (n *node) checkStart(b *box) {
	n.touched[b.Service] = true
	if b.role == migrate {
		n.noteIrreversible(b)
		n.check(n.mayMigrate, "a migration runs outside a deploy")
		n.check(!n.isMigrating(), "two migrations run at once")
	}
	n.check(n.hold.Move == "" || !slices.Contains(n.hold.Services, b.Service), "%s starts while its data moves", b.Name)
	if !b.writes() {
		return
	}
	n.check(!n.lost[b.role], "%s starts without the records of the lost node", b.Name)
	n.check(n.fallsThrough == "" && !n.hasBlankDisk || b.location() != secondDisk, "%s starts without its disk", b.Name)
	n.checkRestoredData(b)
	owed := n.owed[b.role]
	n.check(owed == "" || owed == b.location(), "%s starts without the records in %s", b.Name, owed)
	n.check(b.format() >= n.disk[b.location()].format || b.format() == n.asked[b.role], "%s starts unasked on data of a later version", b.Name)
	hasWriter := slices.ContainsFunc(n.boxes, func(other *box) bool { return other.runs() && other.writes() && other.location() == b.location() })
	n.check(!hasWriter && b.Mounts[0].Volume != foreignVolume, "%s is a second writer", b.Name)
}

func (n *node) isMigrating() bool {
	return slices.ContainsFunc(n.boxes, func(b *box) bool { return b.role == migrate && b.runs() })
}

func (n *node) checkStop(b *box) {
	if !b.runs() {
		return
	}
	n.touched[b.Service] = true
	if !slices.ContainsFunc(n.of(b.Service), func(other *box) bool { return other != b && other.runs() }) {
		n.down[b.Service] = true
	}
	n.check(!n.isMigrating() || b.role != migrate && b.role != db, "%s is stopped during a migration", b.Name)
	n.check(!n.now.Before(b.workEnds) || !n.now.Before(b.deadline), "%s is stopped while it converts its data", b.Name)
}

// difference returns why the node does not run a file, or "". If it is not exact, services with data may keep other settings.
func (n *node) difference(f file, isExact bool) string {
	count := 0
	for _, d := range f {
		if d.name == "" || d.role == migrate {
			continue
		}
		own := n.of(d.name)
		if len(own) != d.replicas {
			return d.name + " has the wrong number of containers"
		}
		count += len(own)
		for _, b := range own {
			hasMount := d.source == anonymous || strings.TrimPrefix(b.location(), "volume:") == d.source
			isAsDefined := b.format() == d.version && b.setting == d.setting && b.flaw == d.flaw && hasMount
			switch {
			case !n.works(b):
				return b.Name + " does not work"
			case b.Name != d.name+"-"+b.Number, !isAsDefined && (isExact || d.role == web):
				return b.Name + " is not as the file says"
			}
		}
	}
	if len(n.where(func(b *box) bool { return b.role != migrate })) != count {
		return "a container is left over"
	}
	if f[proxy].name != "" && n.of("proxy")[0].location() != n.of("app")[0].location() {
		return "proxy does not see what app writes"
	}
	return ""
}

// checkSteps compares what a deploy has done with what its preview has said.
func (n *node) checkSteps(steps []project.PlannedStep) {
	for _, line := range steps {
		name, step := line.Service, line.Step
		switch step.Action {
		case project.Keep:
			n.check(!n.touched[name], "%s was to stay as it is", name)
		case project.Create, project.Start, project.Replace, project.Migrate:
			n.check(n.touched[name], "nothing has happened, although %s", line)
		}
		n.check(step.Downtime || !n.down[name], "the plan has not said that %s is down", name)
		n.check(step.Irreversible != "" || !n.irreversible[name], "the plan has not said that the step of %s is irreversible", name)
		delete(n.touched, name)
	}
	n.check(len(n.touched) == 0, "the plan has left out %v", n.touched)
}
