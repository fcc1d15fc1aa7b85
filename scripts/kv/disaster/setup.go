package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"time"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/testbed"
	"github.com/corebox-os/corebox/scripts/kv/cluster"
)

// A drill is the state of the run.
type drill struct {
	program, minio, dir string
	size                int // members
	megabytes, rate     int
	memory              int64 // MiB

	members        []*cluster.Member
	limits         []*testbed.Cgroup
	client         *clientv3.Client
	s3             *exec.Cmd
	url, key       string // of the backups; key is a file
	writes, events atomic.Int64
	stopLoad       func()
	lease          clientv3.LeaseID
	before         int64     // the revision before the accident
	moment         time.Time // when the store had it
	digest         string    // of the keys at that revision
}

func (d *drill) start(ctx context.Context) error {
	// The server and the members inherit these. Nothing here has a route to the outside.
	user, secret := rand.Text(), rand.Text()
	for name, value := range map[string]string{
		"MINIO_ROOT_USER": user, "MINIO_ROOT_PASSWORD": secret, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CI_CD": "on",
		"AWS_ACCESS_KEY_ID": user, "AWS_SECRET_ACCESS_KEY": secret,
	} {
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	address := cluster.HostAddress(1) + ":9000"
	d.url, d.key = "s3://backups/kvd?endpoint=http://"+address, filepath.Join(d.dir, "key.txt")
	if d.minio == "" {
		d.url = filepath.Join(d.dir, "backups")
	}
	if err := os.MkdirAll(filepath.Join(d.dir, "backups"), 0o700); err != nil {
		return err
	}
	identity, err := d.identity()
	if err != nil {
		return err
	}
	for d.memory > 0 && len(d.limits) < d.size {
		limit, err := testbed.NewCgroup(d.memory << 20)
		if err != nil {
			return err
		}
		d.limits = append(d.limits, limit)
	}
	d.members, err = cluster.Start(cluster.Config{Program: d.program, Size: d.size, Number: 1, Dir: d.dir, Disk: true, Limits: d.limits, Options: []string{
		"--backup-url=" + d.url, "--backup-recipients=" + identity.Recipient().String(), "--quota-backend-bytes=8589934592", "--election-timeout=5000",
	}})
	if err != nil {
		return err
	}
	endpoints := lists.Map(d.members, (*cluster.Member).Endpoint)
	if d.client, err = clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()}); err != nil {
		return err
	}
	if d.minio == "" {
		return d.awaitBackupStatus(ctx, false)
	}
	if err := d.awaitBackupStatus(ctx, true); err != nil { // there is no server yet
		return err
	}
	if err := d.startS3(address); err != nil {
		return err
	}
	return d.awaitBackupStatus(ctx, false)
}

// identity returns the key of the backups, and makes it the first time.
func (d *drill) identity() (*age.X25519Identity, error) {
	if text, err := os.ReadFile(d.key); err == nil {
		return age.ParseX25519Identity(string(text))
	}
	identity, err := age.GenerateX25519Identity() //nolint:staticcheck // such keys are in use
	if err != nil {
		return nil, err
	}
	return identity, os.WriteFile(d.key, []byte(identity.String()), 0o600)
}

func (d *drill) startS3(address string) error {
	data := filepath.Join(d.dir, "backups")
	if err := os.MkdirAll(filepath.Join(data, "backups"), 0o700); err != nil { // which makes the bucket
		return err
	}
	log, err := os.Create(data + ".log")
	if err != nil {
		return err
	}
	d.s3 = exec.Command(d.minio, "server", "--address", address, "--certs-dir", filepath.Join(d.dir, "certs"), data)
	d.s3.Stdout, d.s3.Stderr = log, log
	return d.s3.Start() // after a failure, it ends with this PID namespace
}

// removeBackups first stops the S3 server, which would go on writing among them.
func (d *drill) removeBackups() error {
	if d.s3 != nil {
		if err := d.s3.Process.Kill(); err != nil {
			return err
		}
		_ = d.s3.Wait() // killed
	}
	return os.RemoveAll(filepath.Join(d.dir, "backups"))
}

// awaitBackupStatus waits until the leader reports a problem, or none.
func (d *drill) awaitBackupStatus(ctx context.Context, failing bool) error {
	return until(ctx, func(ctx context.Context) error {
		_, status, err := d.leader(ctx)
		if err == nil && (len(status.Errors) > 0) != failing {
			return fmt.Errorf("the leader reports %q", status.Errors)
		}
		return err
	})
}

func (d *drill) leader(ctx context.Context) (int, *clientv3.StatusResponse, error) {
	for i, m := range d.members {
		if !m.Running() {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, 3*time.Second)
		status, err := d.client.Status(attempt, m.Endpoint())
		cancel()
		if err == nil && status.Leader == status.Header.MemberId {
			return i, status, nil
		}
	}
	return 0, nil, fmt.Errorf("there is no leader")
}

// checkMemory fails if the limit has cost a process its life: the steps would restart a member.
func (d *drill) checkMemory() error {
	for i, limit := range d.limits {
		if kills, _ := limit.OOMKillCount(); kills > 0 { // older kernels do not count
			return fmt.Errorf("%s ran out of memory %d times", d.members[i].Name, kills)
		}
	}
	return nil
}

func (d *drill) removeLimits() (err error) {
	for _, m := range d.members {
		m.Kill()
	}
	for _, limit := range d.limits {
		err = errors.Join(err, limit.Destroy())
	}
	return err
}
