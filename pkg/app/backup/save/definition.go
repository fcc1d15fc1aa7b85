package save

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// recordDefinition adds to the snapshot what the node runs. The backup then goes on with its service as that really runs.
func (b *backup) recordDefinition(ctx context.Context, facts *state.Facts) error {
	d, err := records.DefinitionOf(ctx, b.task.Store, b.op.Local.Group, b.capture.assignment.Document)
	if err != nil {
		return fmt.Errorf("cannot read the revision from the store: %w", err)
	}
	recorder := transfer.Recorder{Owner: b.repo.Service.Name}
	for _, assigned := range b.capture.assignment.Services {
		s, err := b.op.Local.Service(cmp.Or(facts.Record.KeptDefinitions[assigned.Name], assigned.DefinitionID))
		if err != nil {
			return cmp.Or(b.checkAssignment(), err)
		}
		if run := facts.Record.Runs[s.Name]; run.KeepsImage && len(run.Images) > 0 {
			s = withImage(s, run.Images[len(run.Images)-1].Name)
		}
		if s.Name == b.repo.Service.Name {
			own := s.WithBackupOf(b.repo.Service)
			own.Hidden = slices.Concat(own.Hidden, b.repo.Service.Hidden)
			b.repo.Service = own
			if own.Inherited == nil {
				s = own
			} else if len(b.repo.Settings.Dump) > 0 { // which a deploy may have corrected for this backup
				s.DeclaredTasks.BackupOptions = &project.BackupOptions{Dump: b.repo.Settings.Dump, Restore: b.repo.Settings.Restore}
			}
		}
		recorder.Add(withoutRepository(s))
	}
	d.Services = recorder.Services()
	for _, server := range b.db.servers {
		d.Replication = d.Replication.With(server.Replication)
	}
	dir, err := b.op.Stage(b.op.Local.Path()) // the service may be able to read b.dir
	if err != nil {
		return err
	}
	name := filepath.Join(dir, transfer.DefinitionPath)
	b.capture.revision, b.capture.mounts = d.Revision, append(b.capture.mounts, operation.Bind(name, transfer.DefinitionPath, true))
	b.capture.project = lists.Map(d.Manifest.Services, func(e project.Entry) string { return e.Name })
	return os.WriteFile(name, spec.Encode(d), 0o600)
}

func withImage(s project.Service, name string) project.Service {
	if s.Images[0].Pinned == name {
		return s
	}
	s = s.WithImageReference(name)
	s.Images = slices.Clone(s.Images)
	s.Images[0].Name, s.Images[0].Pinned, s.Images[0].Blobs = name, name, nil
	return s
}

// withoutRepository keeps whoever can read one repository from getting into the other repositories.
func withoutRepository(s project.Service) project.Service {
	b := s.Tasks().Backup
	if b == nil {
		return s
	}
	s.DeclaredTasks.Backup = &project.Backup{Dump: b.Dump, Restore: b.Restore}
	if s.IsStopped() && s.BeforeStop.Tasks.Backup != nil {
		s.BeforeStop = new(*s.BeforeStop)
		s.BeforeStop.Tasks.Backup = s.DeclaredTasks.Backup
	}
	hidden := s.Hidden
	s.Hidden = nil
	rest := string(spec.Encode(s))
	s.Hidden = state.Without(hidden, func(value string) bool {
		quoted := string(spec.Encode(value))
		return !strings.Contains(rest, quoted[1:len(quoted)-1])
	})
	return s
}
