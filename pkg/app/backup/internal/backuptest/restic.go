package backuptest

import (
	"context"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func Tagged(id, tags string) transfer.Snapshot {
	return transfer.Snapshot{ID: id, Group: "shop", Tags: strings.Fields(tags)}
}

// A resticEngine runs an imitation of restic in each container. A restored directory has one file, with the snapshot's ID.
type resticEngine struct {
	player
	Snapshots []transfer.Snapshot
	IsMissing bool
}

func (e *resticEngine) ContainerCreate(_ context.Context, o client.ContainerCreateOptions) (client.ContainerCreateResult, error) {
	args := o.Config.Cmd
	e.begin(strings.Join(args, " "))
	switch {
	case args[0] == "snapshots" && e.IsMissing:
		e.print(2, []byte("Fatal: unable to open config file: Stat: stat /repository/config: no such file or directory\nIs there a repository at the following location?\n"))
		e.code = 10
	case args[0] == "snapshots":
		e.print(1, spec.Encode(e.Snapshots))
	case args[0] == "restore" && !slices.ContainsFunc(e.Snapshots, func(s transfer.Snapshot) bool { return s.ID == args[1] }):
		e.print(2, []byte("Fatal: failed to find snapshot\n"))
		e.code = 1
	case args[0] == "restore":
		name := path.Base(args[slices.Index(args, "--include")+1])
		write(e.t, o.HostConfig.Mounts[0].Source, name+"/rows="+args[1])
	}
	return client.ContainerCreateResult{ID: "restic"}, nil
}

func SnapshotOf(id string, day int, tags ...string) transfer.Snapshot {
	return transfer.Snapshot{
		ID: id, Time: time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC), Group: "shop", Paths: []string{transfer.FilesPath + "data", transfer.DefinitionPath},
		Tags: append([]string{"db", transfer.ClusterTag + "ours"}, tags...),
	}
}

// NewRepository returns the repository of a service which runs, and has written "live" to the directory that it mounts at /data.
// The snapshots are listed in no order, as a repository with several hosts may have them.
func NewRepository(t *testing.T) (r *repository.Repository, e *resticEngine, dir string) {
	e = &resticEngine{player: player{Recorder: NewRecorder(t)}, Snapshots: []transfer.Snapshot{SnapshotOf("tuesday", 6), SnapshotOf("friday", 9), SnapshotOf("monday", 5)}}
	dir = observe.RealPath(e.Local.Path("disk", "data"))
	write(t, e.Local.Path(), "disk/data/rows=live")
	e.Runs("db-1", "db", dir)
	e.Containers[0].Mounts[0].Destination = "/data"
	o := e.Operation(state.OperationJournal{})
	o.Node.Docker = SilentCli{Boxd: e}
	s := project.Service{Name: "db", Images: []project.Image{{}}, Data: []string{dir}}
	s.Definition = project.Definition{"volumes": spec.Encode([]spec.VolumeEntry{{Type: "bind", Source: dir, Target: "/data"}})}
	owner := transfer.Owner{Cluster: "ours", Group: "shop", Service: "db"}
	return &repository.Repository{Op: o, Settings: &project.Backup{Repository: "rest:first"}, Service: s, Owner: owner}, e, dir
}

func SnapshotOn(day int, tags ...string) transfer.Snapshot {
	return transfer.Snapshot{ID: strconv.Itoa(day), Time: time.Unix(0, 0).AddDate(0, 0, day), Tags: tags}
}
