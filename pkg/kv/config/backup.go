package config

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/corebox-os/corebox/pkg/base/objects"
)

// Backup says where the leader stores continuous backups. There are none without a URL.
type Backup struct {
	URL                   string
	DefaultURL            string   // stands in for a URL that is not set
	Recipients            []string // age's public keys
	Interval, LogInterval time.Duration
	Retention             time.Duration // 0 deletes nothing
}

// noBackups is the URL that overrides a default.
const noBackups = "none"

func defaultBackup() Backup {
	return Backup{Interval: 6 * time.Hour, LogInterval: 5 * time.Second, Retention: 7 * 24 * time.Hour}
}

// IsRemote reports whether the URL names a bucket, and no directory.
func (b Backup) IsRemote() bool { return !filepath.IsAbs(b.URL) }

// ParseRecipients returns the keys that backups are encrypted to.
func (b Backup) ParseRecipients() ([]age.Recipient, error) {
	var all []age.Recipient
	for i, text := range b.Recipients {
		//nolint:staticcheck // its successor refuses the X25519 keys that are in use
		parsed, err := age.ParseRecipients(strings.NewReader(text))
		if err != nil { // it may quote the text, which may be a private key
			return nil, fmt.Errorf("invalid --backup-recipients: entry %d is not a public key of age, which starts with age1", i+1)
		}
		all = append(all, parsed...)
	}
	return all, nil
}

func (r *reader) checkBackup() error {
	r.Backup.URL = cmp.Or(r.Backup.URL, r.Backup.DefaultURL)
	if r.Backup.URL == noBackups {
		r.Backup.URL = ""
	}
	b := r.Backup
	if b.URL == "" {
		for _, name := range []string{"backup-recipients", "backup-interval", "backup-log-interval", "backup-retention"} {
			if r.IsGiven(name) {
				return fmt.Errorf("cannot use --%s without --backup-url", name)
			}
		}
		return nil
	}
	if _, err := objects.Open(b.URL); err != nil {
		return fmt.Errorf("invalid --backup-url: %w", err)
	}
	if _, err := b.ParseRecipients(); err != nil {
		return err
	}
	if b.LogInterval < 100*time.Millisecond || b.Interval < b.LogInterval {
		return errors.New("invalid backup intervals: --backup-log-interval is at least 100ms, and at most --backup-interval")
	}
	if b.Retention < 0 {
		return errors.New("invalid --backup-retention: it must not be negative")
	}
	if len(b.Recipients) == 0 && b.IsRemote() {
		r.warn("backups are not encrypted, so none begin in the bucket: set --backup-recipients")
	}
	return nil
}
