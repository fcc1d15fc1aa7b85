package data

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// recordDefinition adds to the snapshot what the node runs. The backup then goes on with its service as that really runs.
func (b *backup) recordDefinition(ctx context.Context, facts *state.Facts) error {
	d, err := records.DefinitionOf(ctx, b.task.store, b.local.Group, b.assignment.Document)
	if err != nil {
		return fmt.Errorf("cannot read the revision from the store: %w", err)
	}
	recorder := transfer.Recorder{Owner: b.service.Name}
	for _, assigned := range b.assignment.Services {
		s, err := b.local.Service(cmp.Or(facts.Record.KeptParts[assigned.Name], assigned.Part))
		if err != nil {
			return cmp.Or(b.checkAssignment(), err)
		}
		if run := facts.Record.Runs[s.Name]; run.KeepsImage && len(run.Images) > 0 {
			s = withImage(s, run.Images[len(run.Images)-1].Name)
		}
		if s.Name == b.service.Name {
			own := s.WithBackupOf(b.service)
			own.Hidden = slices.Concat(own.Hidden, b.service.Hidden)
			b.service = own
			if own.Inherited == nil {
				s = own
			} else if len(b.Dump) > 0 { // which a deploy may have corrected for this backup
				s = s.WithBackupOptions(project.BackupOptions{Dump: b.Dump, Restore: b.Restore})
			}
		}
		recorder.Add(withoutRepository(s))
	}
	d.Services = recorder.Services()
	dir, err := b.stage(b.local.Path()) // the service may be able to read b.dir
	if err != nil {
		return err
	}
	name := filepath.Join(dir, transfer.DefinitionPath)
	b.revision, b.mounts = d.Revision, append(b.mounts, bind(name, transfer.DefinitionPath, true))
	return os.WriteFile(name, spec.Encode(d), 0o600)
}

// readDefinition returns what a snapshot records of its project. A restore and a trial both read it this way,
// so it fails for whatever a restore could not take.
func (r *repository) readDefinition(ctx context.Context, id string) (d *transfer.Definition, err error) {
	err = r.readFrom(ctx, id, transfer.DefinitionPath, func(content io.Reader) (invalid error) {
		d, invalid = transfer.ReadDefinition(content, r.service.Name)
		return invalid
	})
	return d, err
}

// readFrom passes on a file of a snapshot, or a directory as a tar archive.
func (r *repository) readFrom(ctx context.Context, id, name string, read func(io.Reader) error) error {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	output, stdout := io.Pipe()
	result := make(chan error, 1)
	go func() {
		// It takes no lock, so that a dead node's lock is not in the way.
		result <- r.restic(ctx, run{args: []string{"dump", id, name, "--json", "--quiet", "--no-lock"}, stdout: stdout})
		_ = stdout.Close() // it never fails
	}()
	invalid := read(output)
	if invalid != nil {
		giveUp(invalid) // if the output has ended early, restic has already returned the reason
	}
	_, _ = io.Copy(io.Discard, output) // restic would block on its output
	return cmp.Or(<-result, invalid)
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
	s = s.WithBackup(project.Backup{Dump: b.Dump, Restore: b.Restore})
	hidden := s.Hidden
	s.Hidden = nil
	rest := string(spec.Encode(s))
	s.Hidden = state.Without(hidden, func(value string) bool {
		quoted := string(spec.Encode(value))
		return !strings.Contains(rest, quoted[1:len(quoted)-1])
	})
	return s
}
