package plan

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A RestoreChoice is what the operator has chosen for a restore. Its methods refuse what they are given.
type RestoreChoice struct {
	RestoreOptions
	Words       advice.Words
	Application string
	Services    []string // that the operator has named
	To          string   // empty for the nodes where the services belong
	HasFile     bool     // the operator's files are the basis, and not the revision in effect
}

const trustAdvice = "if nobody else can have written to the repository, add --trust-snapshot"

// Quote advises another restore from the same application.
func (r RestoreChoice) Quote(args ...string) string {
	if r.From != "" {
		args = append(slices.Clip(args), "--from", r.From)
	}
	return r.Words.Quote("restore", r.Application, args...)
}

// OptionForFile returns the option with which a restore takes the operator's files.
func (r RestoreChoice) OptionForFile() string {
	if r.Words.OfNodectl {
		return "--file"
	}
	return "--deploy"
}

// andFile continues the advice to change the operator's files.
func (r RestoreChoice) andFile() string {
	if r.HasFile {
		return ""
	}
	return ", and add " + r.OptionForFile()
}

// CheckOptions refuses a file together with --data-only, if the application is deployed.
func (r RestoreChoice) CheckOptions(isDeployed bool) error {
	if r.DataOnly && r.HasFile && isDeployed {
		return errors.New("--data-only keeps the present definitions, and a file would replace them; give only one of the two")
	}
	return nil
}

// CheckDataNode refuses to restore a service on a node that is down or gone.
func (r RestoreChoice) CheckDataNode(e project.Entry, isLost bool) error {
	if r.To == "" && isLost {
		return fmt.Errorf("the node of service %s, %s, is down or gone; choose another with --to NODE", e.Name, e.DataNode.Node)
	}
	return nil
}

// CheckCandidates refuses to guess which snapshot is meant, and lists the candidates. own is the ID of this cluster.
func (r RestoreChoice) CheckCandidates(own string, candidates []backupset.Candidate) error {
	rows := "  ID\tTIME\tSIZE\tTABLES\tCLUSTER\tBACKUP\tWHY\n"
	commands := "to choose one, run one of these with your other options:"
	for _, c := range candidates {
		id, bytes, cluster := fmt.Sprintf("%.8s", c.ID), "-", cmp.Or(c.Tag(transfer.ClusterTag), "-")
		if c.Bytes() > 0 {
			bytes = size.Human(uint64(c.Bytes()))
		}
		if cluster == own {
			cluster = "this"
		}
		tables, why := cmp.Or(c.Tag(transfer.TablesTag), "-"), strings.Join(c.Reasons, "; ")
		rows += fmt.Sprintf("  %s\t%s\t%s\t%s\t%s\t%s\t%s\n", id, c.Time.UTC().Format(time.RFC3339), bytes, tables, cluster, cmp.Or(c.Tag(transfer.BackupTag), "-"), why)
		command := r.Quote(slices.Concat(r.Services, []string{"--snapshot", id})...)
		commands += "\n  " + strings.Trim(command, "'")
	}
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	_, _ = table.Write([]byte(rows)) // a Builder does not fail
	_ = table.Flush()                // likewise
	return fmt.Errorf("you may mean any of these snapshots:\n%s%s", text.String(), commands)
}

// A Repository has the snapshots that a restored service can get.
type Repository struct {
	Service   string
	Snapshots []transfer.Snapshot
	IsShared  bool // with the other services, as the cluster's destination is
}

// A LastSnapshot is the latest that the store has recorded of a service.
type LastSnapshot struct {
	Node string // that has made it
	Time time.Time
	When string // Time, for people
}

// CheckCurrent refuses a directory on a node that is a stale copy of the repository with the last backup.
func (r Repository) CheckCurrent(node string, last LastSnapshot) error {
	if last.Node == node || !transfer.Lacks(r.Snapshots, last.Time) {
		return nil
	}
	const format = "the latest snapshot of service %s, of %s, is in a directory of %s; copy that repository to %s, or name an older snapshot with --snapshot"
	return fmt.Errorf(format, r.Service, last.When, last.Node, node)
}

// IndexOfNamed returns which of the restored services gets the snapshot that the operator has named, or 0.
// That is the service whose name it has. A snapshot with another name goes by its repository, unless services share that.
func (r RestoreChoice) IndexOfNamed(all []Repository) (int, error) {
	index, other := -1, ""
	for i, repository := range all {
		at := slices.IndexFunc(repository.Snapshots, func(s transfer.Snapshot) bool { return s.HasID(r.Snapshot) })
		switch {
		case r.Snapshot == "", at < 0:
		case slices.Contains(repository.Snapshots[at].Tags, repository.Service):
			return i, nil
		case repository.IsShared && len(all) > 1:
			other = cmp.Or(repository.Snapshots[at].Tags...)
		case index < 0:
			index = i
		}
	}
	if index < 0 && other != "" {
		command := r.Quote("SERVICE", "--snapshot", r.Snapshot)
		return 0, fmt.Errorf("the snapshot %s is of service %s, which is not among those to restore; name the one service that gets its data, with %s", r.Snapshot, other, command)
	}
	return max(0, index), nil
}

// CheckKnown refuses the definition in a snapshot if it has some keys with values that the cluster has never had.
func (r RestoreChoice) CheckKnown(service string, unknownKeys []string) error {
	if len(unknownKeys) > 0 && !r.TrustsSnapshot {
		const format = "the snapshot defines service %s in a way that the cluster does not know (%s); keep the present definitions with --data-only or, %s"
		return fmt.Errorf(format, service, strings.Join(unknownKeys, ", "), trustAdvice)
	}
	return nil
}

// CheckCommands refuses a restore command that only the snapshot has.
func (r RestoreChoice) CheckCommands(service string, areKnown bool) error {
	if !r.TrustsSnapshot && !areKnown {
		return fmt.Errorf("the snapshot has a restore command for service %s that the cluster does not know; %s", service, trustAdvice)
	}
	return nil
}

// CheckHasBackups refuses an earlier definition that the cluster's backups would leave out. A copy takes no definition.
func (r RestoreChoice) CheckHasBackups(s project.Service) error {
	if r.From == "" && s.Tasks().Backup == nil {
		return fmt.Errorf("with its definition of then, the cluster's backups have no data of service %s; keep the present definitions with --data-only", s.Name)
	}
	return nil
}

// CheckTargets refuses an earlier image whose data the present definition mounts elsewhere. The restored data would land
// outside that volume, where no backup has it.
func (r RestoreChoice) CheckTargets(now, old project.Service) error {
	if old.ImageDigest() == now.ImageDigest() {
		return nil
	}
	targets := now.WritableTargets()
	for _, target := range old.WritableTargets() {
		data := old.DataAt(target)
		hasIt := func(present string) bool { return now.DataAt(present) == data }
		if slices.Contains(now.Data, data) && slices.ContainsFunc(targets, hasIt) && !slices.Contains(targets, target) {
			const format = "service %s goes back to the image %s, which had %s at %s; keep the present image with --data-only, or put that image and that mount into your file%s"
			return fmt.Errorf(format, now.Name, old.Images[0].Name, data, target, r.andFile())
		}
	}
	return nil
}

// An OldestSnapshot is the earliest that a restore takes.
type OldestSnapshot struct{ ID, Service string }

// CheckImage refuses snapshots from both sides of an upgrade. The later image could migrate the earlier data again.
// It takes a service as it was at the oldest snapshot, which has no name if nobody knows, and as it was at its own snapshot.
func (o OldestSnapshot) CheckImage(earlier, own project.Service) error {
	if earlier.Name != "" && earlier.ImageDigest() != own.ImageDigest() {
		const format = "service %s got another image between the snapshot of %s and its own; restore both from before that with --snapshot %.8s, or keep the present definitions with --data-only"
		return fmt.Errorf(format, own.Name, o.Service, o.ID)
	}
	return nil
}

// CheckOrigin refuses a copy of an application into itself.
func (r RestoreChoice) CheckOrigin() error {
	if r.From == r.Application {
		return fmt.Errorf("--from takes another application than %s, which would get the data; name the one that is to get the copy", r.Application)
	}
	return nil
}

// Copied returns the services that get a copy, given the services that have data here and backups in the origin.
func (r RestoreChoice) Copied(restorable []string) ([]string, error) {
	if unknown := without(r.Services, restorable); len(unknown) > 0 {
		return nil, fmt.Errorf("cannot copy service %q: it needs data of its own in %s, and backups in %s", unknown[0], r.Application, r.From)
	}
	if len(restorable) == 0 {
		return nil, fmt.Errorf("%s has backups of no service that has data in %s; the services need the same names in both", r.From, r.Application)
	}
	return among(restorable, r.Services), nil
}

// CheckApart has no override. A copy into a common place would replace the origin's live data with its own snapshot.
// A common domain is refused as in any revision.
func (r RestoreChoice) CheckApart(wanted, origin State, isRemoved bool) error {
	var causes, networks []string
	for _, ours := range wanted.Services {
		for _, theirs := range origin.Services {
			if shared := sharedBy(ours, theirs); shared != "" {
				causes = append(causes, fmt.Sprintf("service %s uses %s, as service %s of %s does", ours.Name, shared, theirs.Name, r.From))
			}
			if network := sharedNetwork(ours, theirs); network != "" && !isRemoved {
				networks = append(networks, without([]string{network}, networks)...)
			}
		}
	}
	for _, network := range networks {
		causes = append(causes, fmt.Sprintf("both are on the network %s, where each would reach the other's servers; %s", network, adviseOnNetworks))
	}
	if len(causes) == 0 {
		return nil
	}
	heading := fmt.Sprintf("nothing was changed, because %s must share nothing with %s; change these in its files", r.Application, r.From)
	return Listing(heading+r.andFile(), causes)
}

// sharedBy names a place of data or a repository that the services of two applications have in common, or returns "".
func sharedBy(ours, theirs Service) string {
	isOnSameNode := slices.ContainsFunc(ours.Nodes, func(node string) bool { return slices.Contains(theirs.Nodes, node) })
	if data := cmp.Or(theirs.SharedAcrossGroups(ours.Service, isOnSameNode), ours.SharedAcrossGroups(theirs.Service, isOnSameNode)); data != "" {
		return data
	}
	if backup := theirs.Tasks().Backup; backup != nil {
		own, repository := ours.Tasks().Backup, path.Clean(backup.Repository)
		mountsIt := backup.IsInDirectory() && ours.SharedWith(project.Service{Data: []string{repository}}) != ""
		if mountsIt || own != nil && path.Clean(own.Repository) == repository {
			return "a repository of backups" // whose address may have a password
		}
	}
	return ""
}
