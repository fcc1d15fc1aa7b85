package data

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func snapshotOn(day int, tags ...string) transfer.Snapshot {
	return transfer.Snapshot{ID: strconv.Itoa(day), Time: time.Unix(0, 0).AddDate(0, 0, day), Tags: tags}
}

func TestWhenATrialIsDue(t *testing.T) {
	earlier := []transfer.Snapshot{snapshotOn(0, "trial=verified"), snapshotOn(5)}
	early := snapshotOn(7)
	early.Time = early.Time.Add(-time.Minute)
	require.True(t, isTrialDue(nil, snapshotOn(0), 0))
	require.False(t, isTrialDue(nil, snapshotOn(0), project.NoTrials))
	require.False(t, isTrialDue(earlier, snapshotOn(6), 0))
	require.True(t, isTrialDue(earlier, early, 0))
	require.True(t, isTrialDue(earlier, snapshotOn(6), 48*time.Hour))
	require.True(t, isTrialDue(earlier, snapshotOn(6, "recipe=other"), 0))
	require.True(t, isTrialDue(append(earlier, snapshotOn(5, "trial=failed")), snapshotOn(6), 0))
}

func TestWhichSnapshotsExpire(t *testing.T) {
	for series, more := range map[string]string{"by=schedule": "", "by=deploy": " --keep-within=7d", "state=shrunk": " --keep-within=7d"} {
		options := retention(transfer.Owner{Cluster: "a", Group: "shop", Service: "db"}, snapshotOn(0, series), map[string]int{"daily": 7}, 0)
		require.Equal(t, "--group-by=host --host=shop --tag=db,cluster=a,"+series+" --keep-daily=7"+more, strings.Join(options, " "))
	}
	all := []transfer.Snapshot{snapshotOn(1, "trial=restored"), snapshotOn(2, "trial=verified"), snapshotOn(3, "trial=restored", "state=shrunk"), snapshotOn(4, "trial=failed"), snapshotOn(5)}
	require.Equal(t, []string{"1", "4", "5"}, expendable([]expiry{{all}}, all))
	require.Empty(t, expendable([]expiry{{all[:2]}}, all[:2]))
	require.Empty(t, expendable(nil, append(all, snapshotOn(11))))
	require.Equal(t, []string{"4"}, expendable(nil, append(all, snapshotOn(12))))
	lacking := []transfer.Snapshot{snapshotOn(1, "state=incomplete"), snapshotOn(6, "state=incomplete"), snapshotOn(9)}
	require.Equal(t, []string{"1"}, expendable(nil, lacking))
	shrunk := []transfer.Snapshot{all[0], snapshotOn(2, "trial=verified", "state=shrunk")}
	require.Empty(t, expendable([]expiry{{shrunk}}, shrunk))
}

func TestATrialGetsNothingOfTheNode(t *testing.T) {
	var s project.Service
	require.NoError(t, json.Unmarshal([]byte(`{
		"image": "db", "privileged": true, "cap_add": ["ALL", "CHOWN"], "security_opt": ["seccomp=unconfined", "no-new-privileges:true"],
		"configs": [{"target": "/docker-entrypoint-initdb.d/1.sql"}], "devices": [{"source": "/dev/sda"}], "network_mode": "host", "pid": "host", "ports": [{}],
		"use_api_socket": true, "volumes_from": ["other"], "post_start": [{}], "a_later_key": 1, "volumes": [
			{"type": "bind", "source": "/srv/data", "target": "/data"},
			{"type": "bind", "source": "/run/docker.sock", "target": "/sock", "read_only": true},
			{"type": "bind", "source": "./files/project/conf", "target": "/conf"},
			{"type": "volume", "source": "uploads", "target": "/www", "read_only": true}]}`), &s.Definition))
	u := setup{arrivals: []arrival{{location: location{Mount: transfer.Mount{Target: "/data"}}, staged: "/scratch"}}, isTrial: true, skipsInit: true, memory: 1000}
	for _, u.hasData = range []bool{false, true} {
		isolated, withheld := u.isolate(s, "shop")
		keys := projecttest.Keys(isolated)
		delete(keys, "labels")
		require.Equal(t, "cap_add", withheld)
		require.JSONEq(t, `{"image": "db", "network_mode": "none", "cpus": 1, "mem_limit": 1000, "pids_limit": 4096, "oom_score_adj": 1000,
			"cap_add": ["CHOWN"], "security_opt": ["no-new-privileges:true"], "configs": [], "volumes": [
			{"type": "tmpfs", "target": "/docker-entrypoint-initdb.d"},
			{"type": "bind", "source": "/scratch", "target": "/data"},
			{"type": "bind", "source": "./files/project/conf", "target": "/conf"},
			{"type": "volume", "target": "/www"}]}`, string(spec.Encode(keys)))
	}
}
