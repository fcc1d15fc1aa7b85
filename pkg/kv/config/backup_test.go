package config

import (
	"strings"
	"testing"
	"time"
)

func TestBackupOptions(t *testing.T) {
	for args, want := range map[string]string{
		"--backup-retention=1d":                               "without --backup-url",
		"--backup-url=backups":                                "absolute path",
		"--backup-url=/b --backup-recipients=AGE-SECRET-KEY1": "not a public key",
		"--backup-url=/b --backup-log-interval=0":             "at least 100ms",
		"--backup-url=/b --backup-interval=1s":                "at most --backup-interval",
		"--backup-url=/b --backup-retention=-1h":              "negative",
	} {
		if _, err := Read(strings.Fields(args), nil); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: %v", args, err)
		}
	}
	c, err := Read([]string{"--backup-url=s3://bucket/kvd", "--backup-retention=30d"}, nil)
	if err != nil || c.Backup.Retention != 720*time.Hour || !strings.Contains(strings.Join(c.Warnings, ""), "not encrypted") {
		t.Errorf("got %+v: %v", c, err)
	}
}

func TestPeerSource(t *testing.T) {
	urls := "--initial-advertise-peer-urls=http://127.0.0.1:2380,http://192.0.2.7:2380"
	for gate, want := range map[string]string{"true": "192.0.2.7", "false": "<nil>"} {
		c, err := Read([]string{urls, "--feature-gates=SetMemberLocalAddr=" + gate}, nil)
		if err != nil || c.PeerSource().String() != want {
			t.Errorf("with the gate %s: %v", gate, err)
		}
	}
}

func TestDefaultBackupURL(t *testing.T) {
	for own, want := range map[string]string{
		"":                               "/local",
		"KVD_BACKUP_URL=s3://bucket/kvd": "s3://bucket/kvd",
		"ETCD_BACKUP_URL=/elsewhere":     "/elsewhere",
		"KVD_BACKUP_URL=none":            "",
	} {
		c, err := Read(nil, []string{own, "KVD_DEFAULT_BACKUP_URL=/local"})
		if err != nil || c.Backup.URL != want {
			t.Errorf("%q: got %+v, %v; want %q", own, c, err, want)
		}
	}
}
