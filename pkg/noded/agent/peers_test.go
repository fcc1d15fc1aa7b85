package agent

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

func TestEveryLiveNodeHasOneProber(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var entries []registry.Entry
		var probers []string
		for i := range 1 + random.IntN(12) {
			e := registry.Entry{Node: registry.Node{Name: fmt.Sprint("n", i), Replica: random.IntN(3) == 0}}
			if random.IntN(4) > 0 {
				e.Status = &registry.Status{}
			}
			if e.Replica && e.Status != nil {
				probers = append(probers, e.Name)
			}
			entries = append(entries, e)
		}
		probedBy := map[string][]string{}
		for _, e := range entries {
			for _, n := range share(entries, e.Name) {
				probedBy[n.Name] = append(probedBy[n.Name], e.Name)
			}
		}
		for _, e := range entries {
			want := 0
			if e.Status != nil && slices.ContainsFunc(probers, func(p string) bool { return p != e.Name }) {
				want = 1
			}
			if by := probedBy[e.Name]; len(by) != want || slices.Contains(by, e.Name) {
				t.Fatalf("%s is probed by %q; the live replicas are %q", e.Name, by, probers)
			}
		}
	}
}

func TestProberTakesTurnsAndRemembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nodes []registry.Node
		for i := range 2 * probesPerRound {
			nodes = append(nodes, registry.Node{Name: fmt.Sprint("n", i), Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})})
		}
		var mu sync.Mutex
		probes := map[string]int{}
		p := prober{probe: func(_ context.Context, n registry.Node) string {
			mu.Lock()
			defer mu.Unlock()
			probes[n.Name]++
			restarting := n.Name == "n1" && probes[n.Name] == 1
			if n.Name == "n0" || restarting {
				return "no response"
			}
			return ""
		}}
		for round := 1; round <= 2; round++ {
			got := p.round(t.Context(), nodes)
			if len(got) != 1 || got[0].Node != "n0" || len(probes) != round*probesPerRound {
				t.Errorf("round %d: %d nodes were probed, and unreachable are %v", round, len(probes), got)
			}
		}
		if got := p.round(t.Context(), nodes[1:]); len(got) != 0 {
			t.Errorf("a node that is down stays unreachable: %v", got)
		}
	})
}

func TestSightings(t *testing.T) {
	entry := func(name string, status *registry.Status) registry.Entry {
		return registry.Entry{Node: registry.Node{Name: name}, Status: status}
	}
	live := &registry.Status{}
	first, second := time.Unix(10, 0), time.Unix(20, 0)
	var s sightings
	put, remove := s.update([]registry.Entry{entry("dies", live), entry("recorded", live), entry("never-seen", nil)}, nil, first)
	if len(put)+len(remove) != 0 {
		t.Errorf("writes %v and deletes %v", put, remove)
	}
	now := []registry.Entry{entry("dies", nil), entry("recorded", nil), entry("never-seen", nil), entry("returned", live)}
	put, remove = s.update(now, []string{"recorded", "returned", "removed"}, second)
	if !maps.Equal(put, sightings{"dies": first}) || !slices.Equal(remove, []string{"returned", "removed"}) {
		t.Errorf("writes %v and deletes %v", put, remove)
	}
}

// A status that changed with each reading would be a write, which is then backed up, for ever.
func TestBackupReadingIsSteady(t *testing.T) {
	page := func(lag float64) string {
		return fmt.Sprintf("# HELP\nkvd_backup_lag_seconds %g\nkvd_backup_snapshot_timestamp_seconds 1.7e+09\n", lag)
	}
	now := time.Unix(1_700_001_000, 0)
	current := parseBackup(page(0), registry.Backup{}, now)
	if want := (registry.Backup{Snapshot: time.Unix(1_700_000_000, 0).UTC()}); current != want || parseBackup(page(8), current, now.Add(time.Hour)) != want {
		t.Errorf("backups that keep up are %+v", current)
	}
	stuck := parseBackup(page(100.4), current, now)
	if !stuck.MissingSince.Equal(now.Add(-100*time.Second)) || parseBackup(page(161.7), stuck, now.Add(time.Minute)) != stuck {
		t.Errorf("backups that are stuck are %+v", stuck)
	}
	if none := parseBackup("\nup 1\n", stuck, now); none != (registry.Backup{}) {
		t.Errorf("without backups: %+v", none)
	}
}

func TestUnencryptedBackupsInABucketAreAWarning(t *testing.T) {
	if found := backupExposure("# HELP\nkvd_backup_exposed 1\n"); len(found) != 1 || found[0].Severity != finding.Warning {
		t.Errorf("unencrypted backups give %+v", found)
	}
	if found := backupExposure("# HELP\nkvd_backup_exposed 0\n"); len(found) > 0 {
		t.Errorf("encrypted backups give %+v", found)
	}
}
