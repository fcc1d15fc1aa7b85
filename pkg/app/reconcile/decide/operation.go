package decide

import (
	"errors"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Plan takes a node from some facts to what was requested. Record is stored first, and the three lists follow in turn.
//
// No operation has an inverse of its own. A change is undone, or finished after a crash, by the plan for the facts that
// it has left. So whatever those facts would not show is recorded BEFORE it happens.
type Plan struct {
	// Request has the services as they will run, with the mounts and images that they keep.
	spec.Request
	Record state.Record

	Prepare []Operation // in order; a failure ends the plan
	Updates []Update    // side by side, each after the updates that it names
	Finish  []Operation // in order, if all else has succeeded
	// IsProvisional says that the plan only brings the node to rest, and that another plan has to follow it.
	IsProvisional bool
	// Postponed says why the plan leaves a part of the request for later.
	Postponed error

	Worked []string // for a revert, the services that worked before its trial

	Steps    []project.PlannedStep // what people are shown of the operations
	Problems []project.Problem     // warnings, and refusals
	Notes    []string              // where the result differs from the request, to protect data
}

// Refusal returns why the plan must not run, or nil.
func (p Plan) Refusal() error {
	if problem, found := lists.Find(p.Problems, func(problem project.Problem) bool { return problem.Fatal }); found {
		return errcode.Cause{Service: problem.Service}.Mark(errors.New(problem.String()))
	}
	return nil
}

// An Update brings the containers of one service up to date, and starts them. Its fields are in the order of their effects.
type Update struct {
	Service spec.Service
	Step    project.Step
	// IsOptional says that the service was broken before, so that its failure is only logged.
	IsOptional bool
	// Obstacle completes the sentence "service NAME ...". If it is set, the update does nothing but fail.
	Obstacle string

	After  []string          // the services whose updates must have ended
	Awaits []spec.Dependency // until they are healthy
	// Watches are the replaced services that must not have crashed, because this update cannot be undone.
	Watches []string
	// AwaitsVerdict says that all services without this field must serve first. It is only for a transaction.
	AwaitsVerdict bool
	// JudgesServers marks the update that waits for that verdict. The others with AwaitsVerdict come after it.
	JudgesServers bool
	// MayRunCutOff allows a run with IsCutOff before that verdict, if the other services get no further without this one.
	MayRunCutOff bool
	// IsCutOff gives it containers that can reach only their own application, and that its next update replaces.
	IsCutOff bool

	Stop state.Containers // because they could write to what the update replaces or leaves
	// Confirms says that Confirm must then agree, which also decides about the service's files.
	Confirms bool
	Claims   []spec.MountedPlace // that no other project may have begun to write to
	Trace    string              // for state.TrialRecord
	Remove   state.Containers    // the containers that get no successors
	Inherit  state.Volumes       // what each replica gets at its anonymous targets
	Revive   []string            // the numbers of the replicas that have such mounts, and no container
	Force    bool                // replaces also the containers that Compose finds up to date
	Order    spec.Order
	// ChangesWriter says that another image starts on the service's data, which is stamped first.
	ChangesWriter bool
	// Migrates says that nothing may stop the service while it starts.
	Migrates bool
	// Prepares is what the service may do to its data as it starts.
	Prepares    state.PreparationKind
	Replaces    bool   // for state.Preparation
	Fingerprint string // for state.Run
}

// An Operation is one of the following types. Each may be repeated.
type Operation interface{ isOperation() }

type (
	// Define writes the node's compose.yaml, and has Compose read it. KeptNetworks are used as they are.
	Define struct{ KeptNetworks []state.Network }
	// Undefine deletes that file.
	Undefine struct{}
	// Rehearse fails if a service's image lacks its command. It runs nothing.
	Rehearse struct{ Service spec.Service }
	// AwaitMigration waits until a container no longer migrates. If Until is set, it ends then without an error.
	AwaitMigration struct {
		Container *state.Container
		Until     time.Time
	}
	// Stop stops containers.
	Stop struct{ Containers state.Containers }
	// Remove stops and removes containers, and keeps their volumes.
	Remove struct{ Containers state.Containers }
	// Resume starts containers as they are.
	Resume struct{ Containers state.Containers }
	// Cycle stops a container and starts it again, with its post_start hooks.
	Cycle struct{ Container *state.Container }
	// Reinstate creates a donor's container again, and forgets it.
	Reinstate struct{ state.Donor }
	// Promote ends a handover in favour of the new container.
	Promote struct{ state.Handover }
	// CreateNetwork makes a bridge network that is no group's.
	CreateNetwork struct{ Name string }
	// RemoveNetwork may fail without harm if IsOptional.
	RemoveNetwork struct {
		state.Network
		IsOptional bool
	}
	// RemoveImages removes images and forgets them. An image that cannot go yet stays in the record.
	RemoveImages struct{ Names []string }
	// Sweep deletes the delivered files that no service has any more.
	Sweep struct{}
	// SetHold stores a hold. The zero value ends it.
	SetHold struct{ project.Hold }
	// SetJournal stores the journal.
	SetJournal struct{ state.OperationJournal }
	// Swap makes the journal's swaps, and records its arrivals. It cannot be undone, but it keeps what it replaces.
	Swap struct{ state.OperationJournal }
)

// The operations of a transaction, in their order.
type (
	// PrepareSavepoint does what TakeSavepoint can do while the services run.
	PrepareSavepoint struct{ Places []spec.MountedPlace }
	// Begin finds out what the old version serves, and records the transaction.
	Begin struct{ state.Transaction }
	// Drain waits for the jobs that run, and then refuses new clients.
	Drain struct{}
	// StopStores is Stop for databases and queues. They get more than their grace periods while they save their data.
	StopStores struct{ Containers state.Containers }
	// Close keeps all clients out, also after a reboot.
	Close struct{}
	// TakeSavepoint keeps the data as it is, and THEN records state.Trying.
	TakeSavepoint struct{}
	// ResumeServers is Resume, and waits a while until they serve.
	ResumeServers struct{ Containers state.Containers }
	// Judge waits until the new version serves, and records state.Passed.
	Judge struct{}
	// Abort lets no container start until RollBack has succeeded, and stops some without their grace periods.
	Abort struct{ Containers state.Containers }
	// RollBack puts the data of the savepoint and the retired containers back, and THEN records state.Returning.
	// Users are the stopped containers that have the data mounted.
	// Except is the data that a restore is about to replace, which stays as it is.
	RollBack struct {
		Users  state.Containers
		Except []state.Exchange
	}
	// SetTransaction stores the transaction, and fails if it cannot.
	SetTransaction struct{ state.Transaction }
	// Open lets the clients in.
	Open struct{}
	// RemoveRetired removes the containers of the old version.
	RemoveRetired struct{}
	// ReleaseSavepoint deletes what was kept for RollBack.
	// With IsRequired, it fails while the data is half back. Otherwise it is a clean-up, whose failure holds nothing up.
	ReleaseSavepoint struct{ IsRequired bool }
)

func (PrepareSavepoint) isOperation() {}
func (StopStores) isOperation()       {}
func (Drain) isOperation()            {}
func (Begin) isOperation()            {}
func (Close) isOperation()            {}
func (TakeSavepoint) isOperation()    {}
func (ResumeServers) isOperation()    {}
func (Judge) isOperation()            {}
func (Abort) isOperation()            {}
func (RollBack) isOperation()         {}
func (SetTransaction) isOperation()   {}
func (Open) isOperation()             {}
func (RemoveRetired) isOperation()    {}
func (ReleaseSavepoint) isOperation() {}

func (Define) isOperation()         {}
func (Undefine) isOperation()       {}
func (Rehearse) isOperation()       {}
func (AwaitMigration) isOperation() {}
func (Stop) isOperation()           {}
func (Remove) isOperation()         {}
func (Resume) isOperation()         {}
func (Cycle) isOperation()          {}
func (Reinstate) isOperation()      {}
func (Promote) isOperation()        {}
func (CreateNetwork) isOperation()  {}
func (RemoveNetwork) isOperation()  {}
func (RemoveImages) isOperation()   {}
func (Sweep) isOperation()          {}
func (SetHold) isOperation()        {}
func (SetJournal) isOperation()     {}
func (Swap) isOperation()           {}

// StopsAService reports whether the plan leaves a service without containers on purpose. The other services may need that service.
func (p Plan) StopsAService() bool {
	return slices.ContainsFunc(p.Services, func(s spec.Service) bool { return s.Changed && s.Replicas == 0 && !s.HasSchedule })
}
