package backupset

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// A truth is what has really happened to a shop. It reads no tag.
type truth struct {
	// latest has the ID of each service's last snapshot in a backup that was finished, by cluster.
	latest map[string]map[string]string
	// siblings has the IDs of all snapshots of the same run, by the ID of each.
	siblings map[string][]string
	// sinceFork has, for a cluster and a service, how many runs there were since another cluster has saved that service.
	// It has nothing unless that was after the cluster's restore.
	sinceFork map[string]map[string]int
	// isShrunk is by ID.
	isShrunk map[string]bool
}

func (tr truth) note(r run, made []transfer.Snapshot) {
	for _, services := range tr.sinceFork {
		for service := range services {
			services[service]++
		}
	}
	for _, s := range made {
		for _, other := range made {
			tr.siblings[s.ID] = append(tr.siblings[s.ID], other.ID)
		}
		tr.isShrunk[s.ID] = r.tags[s.Service()] != ""
		if r.diesAfter > 0 {
			continue
		}
		tr.latest[r.cluster][s.Service()] = s.ID
		for cluster, services := range tr.sinceFork {
			if cluster != r.cluster {
				services[s.Service()] = 0
			}
		}
	}
}

func randomRun(random *rand.Rand, cluster string, has080 bool) run {
	r := run{cluster: cluster, isOf080: has080 && random.IntN(3) == 0}
	service := []string{"db", "web"}[random.IntN(2)]
	switch random.IntN(8) {
	case 0:
		if !r.isOf080 { // which cannot be told from a failure there
			r.diesAfter = 1 + random.IntN(2)
		}
	case 1:
		r.failed = []string{service}
	case 2:
		r.services, r.node = []string{service}, "node-of-"+service
	case 3:
		r.tags = map[string]string{service: "state=shrunk"}
	}
	if !r.isOf080 && random.IntN(5) == 0 {
		r.skew = time.Duration(random.IntN(1400)-700) * day
	}
	return r
}

// Each seed has either forks or the snapshots of an earlier release, which does not record enough to tell every fork from a recovery.
func TestARestoreTakesTheLastWholeBackupOrAsks(t *testing.T) {
	var taken, asked, expired int
	for seed := range uint64(40) {
		random, has080 := rand.New(rand.NewPCG(seed, 0)), seed%2 == 0
		w := keeping(map[string]int{"last": 2, "daily": 2}, 0)
		tr := truth{map[string]map[string]string{}, map[string][]string{}, map[string]map[string]int{}, map[string]bool{}}
		var clusters []string
		start := func() {
			name := fmt.Sprint("cluster", len(clusters))
			clusters, tr.latest[name], tr.sinceFork[name] = append(clusters, name), map[string]string{}, map[string]int{}
			first := run{cluster: name, isOf080: has080, restored: &Origin{Settled: Read(w.listing, "shop").Highest()}}
			tr.note(first, w.backUp(first))
		}
		start()
		for step := range 30 {
			where := fmt.Sprintf("seed %d, step %d", seed, step)
			cluster := clusters[len(clusters)-1]
			switch dice := random.IntN(12); {
			case dice == 0 && !has080: // a recovery
				start()
				continue
			case dice == 1 && len(clusters) > 1: // a lost server comes back
				cluster = clusters[random.IntN(len(clusters)-1)]
			case dice == 2:
				gone := w.expire(cluster, "db", "web")
				for _, id := range gone {
					require.Subset(t, gone, tr.siblings[id], "%s: a backup expires whole", where)
				}
				expired += len(gone)
			}
			r := randomRun(random, cluster, has080)
			tr.note(r, w.backUpAfter(time.Duration(1+random.IntN(90))*time.Minute, r))
			random.Shuffle(len(w.listing), func(i, j int) { w.listing[i], w.listing[j] = w.listing[j], w.listing[i] })

			cluster = clusters[len(clusters)-1]
			want := tr.latest[cluster]
			isForked := len(tr.sinceFork[cluster]) > 0
			isShrunk := tr.isShrunk[want["db"]] || tr.isShrunk[want["web"]]
			c, err := Choose(w.query(cluster, Past{}))
			if doubt, isDoubt := errors.AsType[*Doubt](err); isDoubt {
				require.True(t, isForked || isShrunk, "%s: it asks for no reason: %v", where, doubt.Candidates)
				require.True(t, slices.ContainsFunc(doubt.Candidates, func(c Candidate) bool { return c.ID == want[doubt.Service] }), where)
				c, err = Choose(w.query(cluster, Past{}, want["db"], want["web"]))
				require.NoError(t, err, where)
				require.Equal(t, []string{want["db"], want["web"]}, []string{c.Picks[0].ID, c.Picks[1].ID}, "%s: the owner's choice holds", where)
				asked++
				continue
			}
			require.NoError(t, err, where)
			require.False(t, isShrunk, where)
			require.Equal(t, []string{want["db"], want["web"]}, []string{c.Picks[0].ID, c.Picks[1].ID}, where)
			isMixed := c.Picks[0].Tag(transfer.RunTag) != c.Picks[1].Tag(transfer.RunTag)
			require.True(t, !isMixed || len(c.Notes) > 0, "%s: it mixes two backups unsaid", where)
			for _, runs := range tr.sinceFork[cluster] {
				require.GreaterOrEqual(t, runs, 7, "%s: it passes over a fork", where)
			}
			taken++
		}
	}
	require.Greater(t, min(taken, asked, expired), 80, "the premise")
}

// Each run has a part on each of two nodes, and either may die. Each service keeps another number of backups.
func TestNamingABackupTakesNothingUnfinishedAndRetentionKeepsTheLatest(t *testing.T) {
	var named, expired int
	for seed := range uint64(10) {
		random, w := rand.New(rand.NewPCG(seed, 1)), newShop()
		w.keep["db"], w.keep["web"] = KeepTags(map[string]int{"last": 1}, 0), KeepTags(map[string]int{"last": 3}, 0)
		isFinished, latest := map[string]bool{}, map[string]string{}
		for step := range 20 {
			where := fmt.Sprintf("seed %d, step %d", seed, step)
			for _, at := range random.Perm(2) {
				service := []string{"db", "web"}[at]
				attempt := run{id: fmt.Sprint("both", step), node: service, services: []string{service}, diesAfter: random.IntN(4) / 3}
				if step == 0 {
					attempt.diesAfter = 0
				}
				if made := w.backUp(attempt); attempt.diesAfter == 0 {
					isFinished[made[0].ID], latest[service] = true, made[0].ID
				}
				if step > 0 && random.IntN(3) == 0 { // also between the two parts
					expired += len(w.expire("ours", "db", "web"))
				}
			}
			c, err := Choose(w.query("ours", Past{}))
			require.NoError(t, err, where)
			require.Equal(t, []string{latest["db"], latest["web"]}, []string{c.Picks[0].ID, c.Picks[1].ID}, where)
			for _, s := range w.listing {
				if !isFinished[s.ID] {
					continue
				}
				for _, name := range []string{s.ID, fmt.Sprint(s.Number())} {
					c, err := Choose(w.query("ours", Past{}, name))
					require.NoError(t, err, where)
					require.True(t, slices.ContainsFunc(c.Picks, func(p Pick) bool { return p.ID == s.ID }), where)
					for _, p := range c.Picks {
						require.True(t, p.ID == "" || isFinished[p.ID] && p.Number() <= s.Number(), "%s: %s brings %s", where, name, p.ID)
					}
					named++
				}
			}
		}
	}
	require.Greater(t, min(named, expired), 80, "the premise")
}
