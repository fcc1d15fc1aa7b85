//go:build full

package application

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// This file judges the steps of TestEveryVerb: what has changed must have been in the plan, and
// an exit status of 0 means that the application is as the command wanted it.

// A change is a difference between two views of a service.
type change struct {
	kind    string
	subject string // the service, application or domain that a line of the plan must name
	name    string // what that line must also have, if anything
	isRisk  bool   // that line must be a finding
	// hint is enough anywhere in the output of a release, whose plans have no lines for risks.
	hint string
}

// changes compares a service with what it was when it last ran. It has no instances if it has stopped.
// isRemoved says that the step has removed the application.
func changes(service string, was, is observed, isRemoved bool) (all []change) {
	risk := func(kind, name, hint string) { all = append(all, change{kind, service, name, true, hint}) }
	if !slices.Equal(was.instances, is.instances) {
		all = append(all, change{kind: "container", subject: service, hint: service})
	}
	hasStopped := len(is.instances) == 0
	if isRemoved {
		all = append(all, change{"removal", was.application, "", true, service})
	} else if hasStopped && len(was.instances) > 0 {
		risk("stop", "", service)
	}
	if !hasStopped && wasInterrupted(was, is) {
		risk("downtime", "down", service)
	}
	if hasStopped && !isRemoved { // the rest shows when it runs again
		return all
	}
	for _, domain := range was.domains {
		if !slices.Contains(is.domains, domain) {
			all = append(all, change{"loss of a domain", domain, "", true, domain})
		}
	}
	if was.isBackedUp && !is.isBackedUp {
		risk("end of backups", "backups", "backup")
	}
	if hasStopped {
		return all
	}
	for _, port := range is.ports {
		if !slices.Contains(was.ports, port) {
			risk("open port", port, "port")
		}
	}
	for name, value := range is.variables {
		if value < was.variables[name] {
			risk("earlier variable", name, name)
		}
	}
	for place, records := range was.records {
		if !strings.HasPrefix(is.records[place], records) {
			risk(dataLoss, place, service)
		}
	}
	return all
}

const dataLoss = "loss of data"

// wasInterrupted reports whether a service must have been down between two views in which it runs.
func wasInterrupted(was, is observed) bool {
	if len(was.instances) != 1 || len(is.instances) != 1 || was.instances[0] == is.instances[0] {
		return false
	}
	id := func(s observed) string { return strings.Split(s.instances[0], "@")[0] }
	return len(was.places) > 0 || id(was) == id(is)
}

// isIn reports whether a plan names the change. It depends on no wording.
func (c change) isIn(plan string) bool {
	subject := regexp.MustCompile(`\b` + regexp.QuoteMeta(c.subject) + `\b`)
	for line := range strings.Lines(plan) {
		isInventory := strings.HasSuffix(line, " none\n") || strings.HasPrefix(line, "data of ")
		switch {
		case isInventory:
		case sequence.Release() != "":
			if strings.Contains(line, c.hint) {
				return true
			}
		case c.kind == "downtime" && strings.Contains(line, ": is closed "): // the whole application
			return true
		case c.isRisk && !strings.HasPrefix(line, "risk:") && (c.kind == dataLoss || !strings.HasPrefix(line, "note:")):
		case subject.MatchString(line) && strings.Contains(line, c.name):
			return true
		}
	}
	return false
}

// checkPlans follows the commands of a step.
func (w *verbWorld) checkPlans(orders []*order, now view) error {
	if slices.ContainsFunc(orders, func(o *order) bool { return !o.hasDryRun }) { // that release promises nothing
		w.remember(now)
		return nil
	}
	o := orders[0]
	if len(orders) == 1 {
		return w.checkPlan(o.promise(), now, !o.has("unasked") || o.hasOverrides)
	}
	// A command may plan anew after it has waited for the other, and then prints that plan.
	return w.checkPlan(o.plan+o.output+orders[1].plan+orders[1].output, now, true)
}

// checkPlan compares a view with the one before, and takes it as the new one. A service that does
// not run hides its changes, so the plans for it add up until it does.
func (w *verbWorld) checkPlan(plan string, now view, mayLoseData bool) error {
	var violations []error
	for _, service := range slices.Sorted(maps.Keys(w.last)) {
		was, is := w.last[service], now[service]
		hasRunThroughout := len(was.instances) > 0
		w.plans[service] += plan
		for _, c := range changes(service, was, is, w.isRemoved && !w.wasRemoved) {
			detail := fmt.Sprintf("%s %s\nbefore: %s\nafter: %s\nThe plan was:\n%s", c.subject, c.name, view{service: was}, view{service: is}, w.plans[service])
			if !c.isIn(w.plans[service]) {
				violations = append(violations, sequence.Violated("unplanned "+c.kind, detail))
			}
			if c.kind == dataLoss && hasRunThroughout && !mayLoseData {
				violations = append(violations, sequence.Violated("loss of data without consent", detail))
			}
		}
	}
	w.remember(now)
	return errors.Join(violations...)
}

func (w *verbWorld) remember(now view) {
	w.wasRemoved = w.isRemoved
	for service, was := range w.last {
		was.instances = nil
		w.last[service] = was
	}
	for service, is := range now {
		w.last[service], w.plans[service] = is, ""
	}
}

// checkExits fails unless the application is as one of the successful commands wanted it.
// Of two commands at once, either may have come last.
func (w *verbWorld) checkExits(orders []*order, before, now view) error {
	var misses []string
	if at := slices.IndexFunc(orders, func(o *order) bool { return o.isStuck }); at >= 0 {
		return sequence.Violated("stuck command", fmt.Sprintf("%q:\n%s", orders[at].args, orders[at].output))
	}
	for _, o := range orders {
		if o.failure != nil {
			continue
		}
		miss := cmp.Or(w.missesGoal(o, before, now), missesFault(o, before, now))
		if miss == "" {
			return nil
		}
		misses = append(misses, fmt.Sprintf("%q has exited with 0, but %s:\n%s", o.args, miss, o.output))
	}
	if len(misses) > 0 {
		return sequence.Violated("false success", strings.Join(misses, "")+now.String())
	}
	return nil
}

// missesFault says so if a command has started a service that cannot work.
func missesFault(o *order, before, now view) string {
	broken := o.options["broken"]
	for _, instance := range now[broken].instances {
		if !slices.Contains(before[broken].instances, instance) {
			return broken + " crashes"
		}
	}
	if crashing := o.options["crash"]; crashing != "" {
		return crashing + " cannot work"
	}
	return ""
}

// missesGoal says how the application differs from what a command wanted, or returns "".
func (w *verbWorld) missesGoal(o *order, before, now view) string {
	unless := func(holds bool, miss string) string {
		if holds {
			return ""
		}
		return miss
	}
	each := func(services []string, miss string, holds func(was, is observed) bool) string {
		for _, service := range services {
			if !holds(before[service], now[service]) {
				return service + " " + miss
			}
		}
		return ""
	}
	runs := func(_, is observed) bool { return len(is.instances) > 0 && !is.isCrashing }
	isGone := func(_, is observed) bool { return len(is.instances) == 0 }
	all := []string{"db", "web", "worker"}
	named := all
	if o.operand != "" {
		named = []string{o.operand}
	}
	switch o.verb {
	case "deploy", "rename":
		return cmp.Or(each(o.file.services(), "does not run", runs), w.missesFile(o, now))
	case "stop", "rm":
		return each(named, "runs", isGone)
	case "start": // the worker may not be in the revision
		return each(named[:min(2, len(named))], "does not run", runs)
	case "restart":
		return each(named, "has not restarted", func(was, is observed) bool {
			return len(was.instances) == 0 || runs(was, is) && !slices.Contains(is.instances, was.instances[0])
		})
	case "scale":
		return unless(len(now["worker"].instances) == w.number(o.operand), "the number differs")
	case "move":
		return each(all, "is elsewhere", func(was, is observed) bool {
			return isGone(was, was) && isGone(was, is) || slices.Equal(is.nodes, []string{o.operand})
		})
	case "restore":
		mayHaveLatest := before["db"].records == nil || o.isPaired // the other command may have taken a backup
		isOfBackup := w.lastRecord(now) >= max(w.saved, 1) && (mayHaveLatest || w.lastRecord(now) < w.records)
		return unless(isGone(now["db"], now["db"]) && isGone(before["db"], before["db"]) || isOfBackup, "the data is not that of the latest backup")
	case "undo":
		return unless(w.replaced == 0 || now["db"].records == nil || w.lastRecord(now) == w.replaced, "the replaced data is not back")
	case "secret":
		return each([]string{"db", "worker"}, "has another secret", func(was, is observed) bool {
			hasNoUse := isGone(was, was) || !was.hasSecret || runs(was, is) && !is.hasSecret
			return hasNoUse || runs(was, is) && w.node(is.nodes[0]).Run("docker exec "+is.instances[0][:12]+" cat /run/secrets/token") == "token-"+o.operand
		})
	}
	// The other verbs are not asked to repair anything.
	return each(slices.Collect(maps.Keys(now)), "crashes", func(was, is observed) bool { return was.isCrashing || runs(was, is) })
}

// missesFile compares the application with the file that was deployed.
func (w *verbWorld) missesFile(o *order, now view) string {
	db, web, file := now["db"], now["web"], o.file
	_, hasCache := db.places["cache"]
	got := fmt.Sprintln(db.application, slices.Sorted(maps.Keys(now)), db.release, web.release, db.variables["DISK_QUOTA"], web.variables["ADMIN_PASSWORD"],
		web.domains, web.ports, hasCache, db.isBackedUp)
	want := fmt.Sprintln(o.application, file.services(), file["db"], file["web"], file["quota"], file["password"],
		file.domains(), strings.Fields(file["port"]), file["cache"] != "", file["backup"] != "")
	if got != want {
		return "the application has " + got + "and the file " + want
	}
	return ""
}

// checkRefusal fails if a command that ran alone has failed without a cause, or has ended otherwise than its plan.
func checkRefusal(o *order, before view) error {
	isAlwaysPossible := slices.Contains([]string{"move", "rename", "stop", "start", "restart", "secret", "rm"}, o.verb)
	isWhole := len(before["db"].instances) > 0 && len(before["web"].instances) > 0 && !before["web"].isFaulty
	// A rename also deploys the file, which may have other mounts than the revision that runs.
	needsConsent := o.verb == "rename" && overrideIn(o.output) != ""
	if o.failure != nil && isAlwaysPossible && isWhole && !o.has("broken") && !needsConsent {
		return sequence.Violated("needless failure", fmt.Sprintf("%q:\n%s", o.args, o.output))
	}
	mayFail := o.options["crash"] != "" || o.options["broken"] != "" || o.has("unasked") || o.verb == "rollback" && o.operand != ""
	mayFail = mayFail || before["web"].isFaulty
	isAsPlanned := (o.refusal == nil) == (o.failure == nil) || o.refusal == nil && mayFail
	if !o.hasDryRun || isAsPlanned {
		return nil
	}
	return sequence.Violated("differs from its dry run", fmt.Sprintf("%q\nwith --dry-run: %v\n%swithout: %v\n%s", o.args, o.refusal, o.plan, o.failure, o.output))
}

// settle waits until the status and a visitor agree, and returns the view of then.
func (w *verbWorld) settle() (now view, violation error) {
	violation = eventually("status disagrees", func() error {
		a, err := w.askCluster()
		now = w.look()
		if err != nil {
			return err
		}
		w.isRemoved = len(now) == 0 && a.failure != nil
		if err := w.checkCalm(a, now); err != nil {
			return err
		}
		_, isMeantToServe := now["web"]
		return a.checkVisitor(w.visit(), isMeantToServe)
	})
	for _, marker := range w.conversions(now) {
		violation = cmp.Or(violation, sequence.Violated("conversion cut short", "db runs on data that is half converted"))
		w.Check(os.Remove(marker))
	}
	return now, violation
}

// checkCalm fails while something is under way, or is reported although no fault is left.
func (w *verbWorld) checkCalm(a account, now view) error {
	failsInStatus := a.failure != nil && !w.isRemoved
	hasProblem := slices.ContainsFunc(a.problems, func(p problem) bool { return !p.IsWarning })
	hasFault := now["web"].isFaulty // a rollback can choose such a revision
	if !hasFault && (failsInStatus || hasProblem) {
		return fmt.Errorf("no fault is left, and %s%s", a, now)
	}
	if strings.Contains(a.status, ": deploying") {
		return fmt.Errorf("no command is left, and %s%s", a, now)
	}
	for name, s := range now {
		if s.isCrashing || len(s.nodes) > 1 {
			return fmt.Errorf("%s crashes, or is on two nodes; %s%s", name, a, now)
		}
	}
	return nil
}
