package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

const (
	storeInterval = 10 * time.Second
	// backupInterval is longer, because kvd's metrics cost more than its status.
	backupInterval = time.Minute
)

// runStoreStatus puts the alarms, errors and backups of a replica's own kvd in the node's status.
// It does not use env.Store, which may lead to another replica.
func runStoreStatus(ctx context.Context, env *Env) error {
	if _, err := env.Session(ctx); err != nil { // kvd may be starting
		return err
	}
	kvd := &http.Transport{DisableCompression: true}
	defer kvd.CloseIdleConnections()
	report, reportExposure := env.reporter(), env.reporter()
	var backup registry.Backup
	var backupRead time.Time
	for {
		status, err := readKVDStatus(ctx, kvd)
		if err == nil { // otherwise the session says that kvd is not ready
			var found []finding.Finding
			for topic, cause := range overview.StoreProblems(status.Errors) {
				found = append(found, finding.New(topic, cause))
			}
			report(found...)
		}
		switch {
		case err != nil || status.Leader != status.Header.MemberID: // only the leader takes backups
			backup = registry.Backup{}
			reportExposure()
		case backup.Snapshot.IsZero() || time.Since(backupRead) >= backupInterval:
			backupRead = time.Now()
			page, err := askKVD(ctx, kvd, http.MethodGet, "/metrics")
			if err == nil {
				backup = parseBackup(string(page), backup, time.Now())
				reportExposure(backupExposure(string(page))...)
			}
		}
		env.observe(func(o *registry.Observations) { o.Backup = backup })
		if !cadence.Wait(ctx, storeInterval) {
			return nil
		}
	}
}

// observe changes a part of the node's status. That costs a write only if it then differs.
func (e *Env) observe(change func(*registry.Observations)) {
	e.observations.update(func(o registry.Observations) registry.Observations {
		change(&o)
		return o
	})
}

// kvdStatus is a part of etcd's StatusResponse, as its JSON gateway writes it.
type kvdStatus struct {
	Header struct {
		MemberID string `json:"member_id"`
	} `json:"header"`
	Leader string   `json:"leader"`
	Errors []string `json:"errors"`
}

func readKVDStatus(ctx context.Context, kvd *http.Transport) (status kvdStatus, err error) {
	text, err := askKVD(ctx, kvd, http.MethodPost, "/v3/maintenance/status")
	if err != nil {
		return status, err
	}
	err = json.Unmarshal(text, &status)
	return status, err
}

func askKVD(ctx context.Context, kvd *http.Transport, method, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+local.Loopback+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := kvd.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: status %d", path, response.StatusCode)
	}
	return io.ReadAll(response.Body)
}

// backupExposure reads kvd's metrics. An error in kvd's status would not do, because that holds up the cluster's reboots.
func backupExposure(page string) []finding.Finding {
	if !strings.Contains(page, "\nkvd_backup_exposed 1\n") {
		return nil
	}
	const cause = "the bucket gets the CA's key and all secrets unencrypted; set KVD_BACKUP_RECIPIENTS in /etc/corebox/kvd.env on each replica"
	return []finding.Finding{{Kind: "store backup encryption", Severity: finding.Warning, Cause: cause}}
}

// parseBackup reads kvd's metrics. Its result stays the same while the backups keep up, or stay
// stuck: each change of the status is a write, which has to be backed up in turn.
func parseBackup(page string, last registry.Backup, now time.Time) (b registry.Backup) {
	seconds := func(metric string) int64 {
		_, rest, _ := strings.Cut(page, "\n"+metric+" ")
		text, _, _ := strings.Cut(rest, "\n")
		value, _ := strconv.ParseFloat(text, 64) // absent without backups
		return int64(math.Round(value))
	}
	if snapshot := seconds("kvd_backup_snapshot_timestamp_seconds"); snapshot > 0 {
		b.Snapshot = time.Unix(snapshot, 0).UTC()
	}
	lag := time.Duration(seconds("kvd_backup_lag_seconds")) * time.Second
	if lag < backupInterval {
		return b
	}
	b.MissingSince = now.Add(-lag).Truncate(time.Second).UTC()
	if b.MissingSince.Sub(last.MissingSince).Abs() < storeInterval {
		b.MissingSince = last.MissingSince
	}
	return b
}
