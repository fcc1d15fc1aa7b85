package main

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/scripts/kv/cluster"
)

// A drill is the state of the run.
type drill struct {
	program, minio, dir string
	megabytes           int

	members    []*cluster.Member
	client     *clientv3.Client
	url, key   string // of the backups; key is a file
	writes     atomic.Int64
	stopWrites func()
	lease      clientv3.LeaseID
	before     int64  // the revision before the accident
	digest     string // of the keys at that revision
}

func (d *drill) start(ctx context.Context) error {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return err
	}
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
	d.members, err = cluster.Start(cluster.Config{Program: d.program, Size: 3, Number: 1, Dir: d.dir, Disk: true, Options: []string{
		"--backup-url=" + d.url, "--backup-recipients=" + identity.Recipient().String(), "--quota-backend-bytes=-1", "--quota-memory-bytes=-1",
	}})
	if err != nil {
		return err
	}
	if err := os.WriteFile(d.key, []byte(identity.String()+"\n"), 0o600); err != nil {
		return err
	}
	var endpoints []string
	for _, m := range d.members {
		endpoints = append(endpoints, m.Endpoint())
	}
	if d.client, err = clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()}); err != nil {
		return err
	}
	if err := d.awaitBackupStatus(ctx, true); err != nil { // there is no server yet
		return err
	}
	if err := d.startS3(address); err != nil {
		return err
	}
	return d.awaitBackupStatus(ctx, false)
}

func (d *drill) startS3(address string) error {
	data := filepath.Join(d.dir, "s3")
	if err := os.MkdirAll(filepath.Join(data, "backups"), 0o700); err != nil { // which makes the bucket
		return err
	}
	log, err := os.Create(data + ".log")
	if err != nil {
		return err
	}
	server := exec.Command(d.minio, "server", "--address", address, "--certs-dir", filepath.Join(d.dir, "certs"), data)
	server.Stdout, server.Stderr = log, log
	return server.Start() // it ends with this PID namespace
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

// randomText compresses to half.
func randomText(size int) string {
	data := make([]byte, size/2)
	_, _ = rand.Read(data) // it never fails
	return hex.EncodeToString(data)
}

func (d *drill) fill(ctx context.Context) error {
	var writers errgroup.Group
	writers.SetLimit(8)
	for i := range d.megabytes * 10 {
		writers.Go(func() error {
			return until(ctx, func(ctx context.Context) error {
				_, err := d.client.Put(ctx, fmt.Sprint("data/", i), randomText(100_000))
				return err
			})
		})
	}
	if err := writers.Wait(); err != nil {
		return err
	}
	return until(ctx, func(ctx context.Context) error {
		lease, err := d.client.Grant(ctx, 3600)
		if err != nil {
			return err
		}
		d.lease = lease.ID
		_, err = d.client.Put(ctx, "leased", "", clientv3.WithLease(lease.ID))
		return err
	})
}

// startWrites writes up to 2,000 times a second. Writes fail during elections.
func (d *drill) startWrites(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var writers sync.WaitGroup
	for i := range 40 {
		writers.Go(func() {
			tick := time.NewTicker(20 * time.Millisecond)
			defer tick.Stop()
			for ; ctx.Err() == nil; <-tick.C {
				if _, err := d.client.Put(ctx, fmt.Sprint("steady/", i), randomText(64)); err == nil {
					d.writes.Add(1)
				}
			}
		})
	}
	d.stopWrites = func() {
		cancel()
		writers.Wait()
	}
	return nil
}
