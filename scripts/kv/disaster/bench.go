package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/kv/snapshot"
	"github.com/corebox-os/corebox/pkg/testbed"
)

// bench prints how much longer the memory limit makes a start and a restore. Each begins with none of
// its files in the page cache: pages that are there already would not count toward the limit.
func (d *drill) bench(rows string) (err error) {
	wanted, err := regexp.Compile(rows)
	if err != nil {
		return err
	}
	if d.memory == 0 || d.minio != "" {
		return errors.New("-bench needs -memory, and takes no -minio")
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	defer func() { err = errors.Join(err, d.removeLimits()) }()
	d.size = 1
	revision, err := d.startWithHistory(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("%-30s %10s %10s %8s  %s\n", "", "no limit", "limit", "ratio", "goal")
	for _, row := range []struct {
		name    string
		measure func(*testbed.Cgroup) (time.Duration, error)
	}{
		{"start after a kill", func(l *testbed.Cgroup) (time.Duration, error) { return d.timeStart(ctx, l) }},
		{"restore from a snapshot", func(l *testbed.Cgroup) (time.Duration, error) { return d.timeRestore(l) }},
		{"restore from the log alone", func(l *testbed.Cgroup) (time.Duration, error) {
			return d.timeRestore(l, "--to-revision", fmt.Sprint(revision-1))
		}},
	} {
		if !wanted.MatchString(row.name) {
			continue
		}
		free, err := row.measure(nil)
		if err != nil {
			return fmt.Errorf("%s: %w", row.name, err)
		}
		limited, err := row.measure(d.limits[0])
		if err != nil {
			return fmt.Errorf("%s, under the limit: %w", row.name, err)
		}
		fmt.Printf("%-30s %8.1f s %8.1f s %7.2fx  <= 3\n", row.name, free.Seconds(), limited.Seconds(), limited.Seconds()/free.Seconds())
	}
	return d.checkMemory()
}

// startWithHistory starts a member whose backups have a snapshot of the empty store, the log that fills
// and changes it, a second snapshot, and more of the log. It returns the revision of that snapshot.
func (d *drill) startWithHistory(ctx context.Context) (revision int64, err error) {
	note := filepath.Join(d.dir, fmt.Sprintf("snapshot-of-%d-megabytes", d.megabytes))
	if text, err := os.ReadFile(note); err == nil {
		if err := d.start(ctx); err != nil {
			return 0, err
		}
		return strconv.ParseInt(string(text), 10, 64)
	}
	if err := os.RemoveAll(d.dir); err != nil {
		return 0, err
	}
	if err := d.start(ctx); err != nil {
		return 0, err
	}
	if err := d.fill(ctx); err != nil {
		return 0, err
	}
	if err := d.startLoad(ctx); err != nil {
		return 0, err
	}
	time.Sleep(45 * time.Second) // which includes a compaction
	revision, err = snapshot.TakeBackup(ctx, d.client)
	time.Sleep(15 * time.Second)
	d.stopLoad()
	if err != nil {
		return 0, err
	}
	if err := d.awaitBackupOf(ctx, 0); err != nil {
		return 0, err
	}
	if ranges, err := d.ranges(); err != nil || len(ranges) != 1 || ranges[0].Snapshots != 2 {
		return 0, errors.Join(fmt.Errorf("the backups are not one range with two snapshots: %+v", ranges), err)
	}
	return revision, os.WriteFile(note, fmt.Append(nil, revision), 0o600)
}

func (d *drill) timeStart(ctx context.Context, limit *testbed.Cgroup) (time.Duration, error) {
	m := d.members[0]
	err := until(ctx, func(ctx context.Context) error { // so that the last commit has no freelist
		_, err := d.client.Put(ctx, "before the kill", "")
		return err
	})
	if err != nil {
		return 0, err
	}
	time.Sleep(time.Second)
	m.Kill()
	if err := evict(d.dir); err != nil {
		return 0, err
	}
	m.SetLimit(limit)
	start := time.Now()
	if err := m.Start(0); err != nil {
		return 0, err
	}
	err = m.Ready(ctx)
	return time.Since(start), err
}

func (d *drill) timeRestore(limit *testbed.Cgroup, options ...string) (time.Duration, error) {
	d.members[0].Kill()
	if err := evict(d.dir); err != nil {
		return 0, err
	}
	dir := filepath.Join(d.dir, "restored")
	args := limit.Limited(append([]string{d.program, "kvctl", "backup", "restore", d.url, "--identity", d.key, "--data-dir", dir}, options...)...)
	start := time.Now()
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		return 0, fmt.Errorf("%w: %s", err, out)
	}
	took := time.Since(start)
	return took, os.RemoveAll(dir)
}

// evict takes the files below a directory out of the page cache.
func evict(dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }() // it is only read
		if err := file.Sync(); err != nil { // dirty pages would stay
			return err
		}
		return unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED)
	})
}
