package decide

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// A planner calls the subjects of a plan in their order. No subject holds the planner, or a subject that newPlanner makes later.
type planner struct {
	facts        *state.Facts
	record       *state.Record
	request      *request
	report       *report
	containers   *containerView
	ops          *operationList
	holds        *holdPlanner
	migrations   *migrationGuard
	stops        *stopQueue
	places       *placeFinder
	arrivals     *arrivalFinder
	disks        *diskGuard
	files        *fileGuard
	losses       *lossGuard
	upgrades     *upgradeGuard
	postgres     *postgresGuard
	sharing      *sharingGuard
	preparations *preparationGuard
	adoption     *adoptionPlanner
	donors       *donorPlanner
	requirements *requirementGuard
	steps        *stepWriter
	removal      *removalPlanner
	updates      *updatePlanner
	restores     *restorePlanner
	restarts     *restartGuard
	transactions *transactionPlanner

	worked      []string
	undoesTrial bool
}

func newPlanner(f *state.Facts) *planner {
	record := new(f.Record.Clone())
	request := &request{Request: f.Request, record: record}
	request.Services = slices.Clone(f.Services)
	for _, s := range f.Services {
		record.NoteDebt(s.Name, f.Debts[s.Name])
	}
	report := &report{}
	containers := &containerView{facts: f, remaining: f.Containers}
	ops := &operationList{containers: containers}
	holds := &holdPlanner{containers, ops}
	comparison := &comparer{f, record, request, containers}
	migrations := &migrationGuard{facts: f, record: record, request: request, report: report, containers: containers, ops: ops}
	stops := &stopQueue{migrations: migrations}
	places := &placeFinder{f, record, containers, comparison, stops}
	arrivals := &arrivalFinder{f, record, request, places}
	renames := &renameFinder{f, record, request, report, places}
	disks := &diskGuard{f, record, request, report, places, arrivals}
	files := &fileGuard{f, record, request, report, arrivals}
	losses := &lossGuard{f, record, request, report, places, arrivals, renames, disks}
	upgrades := &upgradeGuard{f, record, request, report, containers, comparison, stops, places, arrivals, losses}
	postgres := &postgresGuard{f, record, request, report, containers, places}
	sharing := &sharingGuard{f, record, request, report, containers, places}
	preparations := &preparationGuard{f, record, request, report, containers, migrations, places, renames}
	irreversible := &irreversibleGuard{f, record, request, report, containers, ops, places, upgrades, preparations}
	adoption := &adoptionPlanner{f, record, request, report, containers, renames, files}
	donors := &donorPlanner{facts: f, record: record, request: request, report: report, containers: containers, ops: ops, migrations: migrations, stops: stops, adoption: adoption}
	networks := &networkPlanner{facts: f, request: request, report: report, containers: containers, ops: ops, comparison: comparison, migrations: migrations}
	requirements := &requirementGuard{f, request, report, containers, networks}
	images := &imagePlanner{f, record, request, ops, migrations}
	steps := &stepWriter{facts: f, request: request, report: report, containers: containers, comparison: comparison, places: places, networks: networks}
	removal := &removalPlanner{f, record, request, report, containers, ops, comparison, migrations, networks, images, steps}
	updates := &updatePlanner{f, record, request, containers, ops, comparison, migrations, places, renames, files, losses, sharing, irreversible, adoption, networks, images, steps, removal}
	restores := &restorePlanner{f, record, request, report, containers, ops, holds, comparison, migrations}
	restarts := &restartGuard{f, record, request, containers, migrations}
	transactions := &transactionPlanner{f, record, request, report, containers, ops, places}
	return &planner{
		facts: f, record: record, request: request, report: report, containers: containers,
		ops: ops, holds: holds, migrations: migrations, stops: stops, places: places,
		arrivals: arrivals, disks: disks, files: files, losses: losses, upgrades: upgrades,
		postgres: postgres, sharing: sharing, preparations: preparations, adoption: adoption, donors: donors,
		requirements: requirements, steps: steps, removal: removal, updates: updates, restores: restores,
		restarts: restarts, transactions: transactions,
	}
}

// plan returns what the subjects have decided so far.
func (p *planner) plan() Plan {
	return Plan{
		Request: p.request.Request, Record: *p.record,
		Prepare: p.ops.prepare, Updates: p.ops.updates, Finish: p.ops.finish,
		IsProvisional: p.ops.isProvisional, Postponed: p.ops.postponed, Worked: p.worked,
		Steps: p.steps.shown, Problems: p.report.problems, Notes: p.report.notes,
	}
}
