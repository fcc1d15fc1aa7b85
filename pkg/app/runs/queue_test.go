package runs

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func noProcess(string) bool { return false }

// A busyNode has applications with daily backups. It is their store, and imitates their processes.
type busyNode struct {
	clientv3.KV
	root     string
	monitor  *Monitor
	now      time.Time
	records  map[string]Record // by group
	revision int64
	reads    int // of records

	duration  func(group string) time.Duration // of a backup; 0 if its process cannot begin
	starting  []string
	processes map[string]time.Time // when each ends
	peak      int
	saved     []string
}

func newBusyNode(t *testing.T, count int, duration func(string) time.Duration) *busyNode {
	n := &busyNode{root: t.TempDir(), now: at(24, 0), revision: 1, duration: duration}
	n.records, n.processes = map[string]Record{}, map[string]time.Time{}
	volumes := json.RawMessage(`[{"type": "bind", "source": "/srv/db", "target": "/data"}]`)
	db, err := json.Marshal(project.Service{Name: "db", Data: []string{"/srv/db"}, Definition: project.Definition{"volumes": volumes}})
	require.NoError(t, err)
	for i := range count {
		l := projectdir.Local{Root: n.root, Group: fmt.Sprintf("app%02d", i)}
		assignment := filepath.Join(l.Root, project.AssignmentPath(l.Group))
		for file, content := range map[string][]byte{l.DefinitionPath("db"): project.Pack(db), assignment: []byte(`{"services": [{"name": "db", "part": "db"}]}`)} {
			require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
			require.NoError(t, os.WriteFile(file, content, 0o600))
		}
		n.records[l.Group] = Record{Schedule: "daily", Began: at(0, 0), Succeeded: at(0, 1)}
	}
	n.restartNoded()
	return n
}

func (n *busyNode) restartNoded() {
	n.monitor = &Monitor{Root: n.root, Store: n, Start: func(group string) { n.starting = append(n.starting, group) }}
	n.monitor.HasProcess = func(group string) bool { return !n.processes[group].IsZero() }
}

func (n *busyNode) Get(_ context.Context, key string, _ ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	task, _ := TaskOf(key)
	value, err := json.Marshal(n.records[task.Group])
	if key == layout.Backups {
		value = []byte(`{"schedule": "daily", "repository": "s3:all"}`)
	} else {
		n.reads++
	}
	return &clientv3.GetResponse{Header: &pb.ResponseHeader{Revision: n.revision}, Kvs: []*mvccpb.KeyValue{{Value: value, ModRevision: 1}}}, err
}

// look lets some time pass, in which the started processes claim their runs and others end.
func (n *busyNode) look(t *testing.T, after time.Duration) []finding.Finding {
	for _, group := range n.starting {
		require.Zero(t, n.processes[group], "%s is started twice", group)
		if n.duration(group) == 0 {
			continue
		}
		record, isDue := n.records[group].BeginBackup("daily", n.now)
		n.records[group] = record
		n.revision++
		if isDue {
			n.processes[group] = n.now.Add(n.duration(group))
		}
	}
	n.starting, n.peak = nil, max(n.peak, len(n.processes))
	n.now = n.now.Add(after)
	for group, end := range n.processes {
		if !end.After(n.now) {
			record := n.records[group].End("", n.now)
			record.Running = false
			n.records[group], n.saved = record, append(n.saved, group)
			n.revision++
			delete(n.processes, group)
		}
	}
	return n.monitor.Findings(t.Context(), n.now)
}

func TestWaitingBackupsHaveNoProcess(t *testing.T) {
	for seed := range uint64(3) {
		random := rand.New(rand.NewPCG(seed, 0))
		n := newBusyNode(t, 20, func(string) time.Duration { return time.Duration(1+random.IntN(120)) * time.Second })
		for len(n.saved) < 20 {
			require.Empty(t, n.look(t, 20*time.Second), "seed %d, at %s", seed, n.now)
			require.Equal(t, 1, len(n.processes)+len(n.starting)+len(n.saved)/20, "seed %d: one runs, until all are saved", seed)
			require.Equal(t, len(n.saved) < 19, n.monitor.HasQueue())
			if len(n.processes) > 0 && random.IntN(5) == 0 {
				n.restartNoded()
			}
		}
		require.Equal(t, 1, n.peak)
	}
}

func TestBackupsThatHangHoldTheOthersUpForALimitedTime(t *testing.T) {
	n := newBusyNode(t, 6, func(group string) time.Duration {
		if group < "app03" {
			return 20 * time.Hour
		}
		return time.Second
	})
	for n.now.Before(at(26, 0)) {
		require.Empty(t, n.look(t, time.Minute))
	}
	require.Equal(t, 1, n.peak)
	for n.now.Before(at(26, 25)) {
		require.Empty(t, n.look(t, time.Minute))
	}
	require.Equal(t, []string{"app03", "app04", "app05"}, n.saved)
}

func TestABackupThatCannotBeginIsOverdueAndHoldsNobodyUp(t *testing.T) {
	n := newBusyNode(t, 4, func(group string) time.Duration {
		if group < "app02" {
			return 0
		}
		return time.Second
	})
	for n.now.Before(at(24, 5)) {
		n.look(t, 10*time.Second)
	}
	require.Equal(t, []string{"app02", "app03"}, n.saved)
	for range 10 {
		findings := n.look(t, 10*time.Second)
		require.Len(t, findings, 2)
		require.Contains(t, findings[0].Error(), "overdue")
	}
}

func TestANewScheduleIsRecordedBesideALongBackup(t *testing.T) {
	n := newBusyNode(t, 2, func(string) time.Duration { return time.Hour })
	n.look(t, time.Second)
	n.records["app01"] = Record{}
	n.look(t, time.Second)
	n.look(t, time.Second)
	require.Contains(t, n.processes, "app00")
	require.Equal(t, "daily", n.records["app01"].Schedule)
}

func TestAnInterruptedBackupHoldsNobodyUp(t *testing.T) {
	n := newBusyNode(t, 2, func(string) time.Duration { return time.Hour })
	n.look(t, time.Second)
	n.look(t, time.Second)
	clear(n.processes)
	n.look(t, time.Second)
	require.Equal(t, []string{"app01"}, n.starting)
	var findings []finding.Finding
	for range RetryDelay/time.Minute + 2 {
		findings = n.look(t, time.Minute)
	}
	require.Empty(t, findings, "its retry waits")
	for n.now.Before(at(26, 10)) {
		n.look(t, time.Minute)
	}
	require.Equal(t, []string{"app01", "app00"}, n.saved)
}

func TestALookReadsOneRecordUnlessTheStoreHasChanged(t *testing.T) {
	n := newBusyNode(t, 10, func(string) time.Duration { return time.Second })
	n.now = at(1, 0)
	n.look(t, time.Second)
	n.reads = 0
	require.Empty(t, n.look(t, time.Second))
	require.Equal(t, 1, n.reads)

	n.records["app07"] = n.records["app07"].End("refused", n.now)
	n.revision++
	require.Len(t, n.look(t, time.Second), 1)
}
