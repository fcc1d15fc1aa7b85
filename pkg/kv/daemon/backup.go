package daemon

import (
	"context"
	"time"

	"github.com/corebox-os/corebox/pkg/base/metrics"
	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/kv/internal/backup"
)

// lastLog is how long a member that stops tries to ship its last writes.
const lastLog = 5 * time.Second

// prepareBackups makes the shipper, if backups are configured.
func (s *service) prepareBackups() error {
	c := s.config.Backup
	if c.URL == "" {
		return nil
	}
	store, err := objects.Open(c.URL)
	if err != nil {
		return err
	}
	recipients, err := c.ParseRecipients()
	if err != nil {
		return err
	}
	s.backups = backup.NewShipper(backup.Config{
		Store: store, Recipients: recipients, Interval: c.Interval, LogInterval: c.LogInterval, Retention: c.Retention, Log: s.log,
		Damage: s.member.Damage, IsRemote: c.IsRemote(),
	}, s.member, s.member.Tail())
	return nil
}

// runBackups returns a function that stops them. It does not wait for a target that hangs.
func (s *service) runBackups() (stop func()) {
	if s.backups == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.backups.Run(ctx, lastLog)
	}()
	return func() {
		cancel()
		select {
		case <-done:
		case <-time.After(2 * lastLog):
		}
	}
}

// backupProblems is for the errors of the member's status.
func (s *service) backupProblems() []string {
	if s.backups == nil {
		return nil
	}
	if problem := s.backups.Status().Problem; problem != "" {
		return []string{"backup: " + problem}
	}
	return nil
}

func (s *service) writeBackups(w *metrics.Writer) {
	if s.backups == nil {
		return
	}
	status := s.backups.Status()
	snapshot := 0.0
	if !status.Snapshot.IsZero() {
		snapshot = float64(status.Snapshot.Unix())
	}
	w.Gauge("kvd_backup_active", "Whether this member takes the backups.", one(status.Active))
	w.Gauge("kvd_backup_lag_seconds", "The age of the oldest write that is not in a usable backup.", status.Lag.Seconds())
	w.Gauge("kvd_backup_revision", "The newest revision that can be restored.", float64(status.Revision))
	w.Gauge("kvd_backup_snapshot_timestamp_seconds", "When the newest snapshot was taken.", snapshot)
	w.Gauge("kvd_backup_exposed", "Whether backups go to a bucket unencrypted.", one(status.IsExposed))
	w.Counter("kvd_backup_failures_total", "The number of failed uploads, listings and deletions.", float64(status.Failures))
}
