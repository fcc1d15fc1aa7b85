//go:build !client

package kvctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/date"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
	"github.com/corebox-os/corebox/pkg/kv/server"
	"github.com/corebox-os/corebox/pkg/kv/snapshot"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (t *tool) replayBackups(ctx context.Context, backups *snapshot.Backups) error {
	results, err := backups.Replay(ctx, backups.Scratch())
	failures := []error{err}
	for _, r := range results {
		what := fmt.Sprintf("the revisions %d-%d of store %s", r.From.Revision, r.To.Revision, r.Store)
		if r.Err != nil {
			failures = append(failures, fmt.Errorf("cannot replay %s: %w", what, r.Err))
			continue
		}
		_, err := fmt.Fprintf(t.Out, "Replayed %s: %d later snapshot(s) match, and the last revision has the hash %d\n", what, r.Snapshots-1, r.Hash)
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

func restorePoint(flags *ucli.Context) (p snapshot.Point, err error) {
	p.Revision = flags.Int64("to-revision")
	if flags.IsSet("to-revision") && flags.IsSet("to-time") {
		return p, exitcode.Errorf(exitcode.BadArgs, "cannot use both --to-revision and --to-time")
	}
	if flags.IsSet("to-revision") && p.Revision < 1 {
		return p, exitcode.Errorf(exitcode.BadArgs, "invalid --to-revision: revisions start at 1")
	}
	if flags.IsSet("to-time") && strings.TrimSpace(flags.String("to-time")) == "" {
		return p, exitcode.Errorf(exitcode.BadArgs, "invalid --to-time: it is empty")
	}
	if flags.IsSet("to-time") {
		p.Time, err = date.Parse(flags.String("to-time"), time.Now())
		if err != nil {
			return p, exitcode.Errorf(exitcode.BadArgs, "invalid --to-time: %v", err)
		}
	}
	if flags.IsSet("store-id") {
		p.Store, err = strconv.ParseUint(flags.String("store-id"), 16, 64)
		if err != nil || p.Store == 0 {
			return p, exitcode.Errorf(exitcode.BadArgs, "invalid --store-id: expected an ID as 'backup list' prints it")
		}
	}
	return p, nil
}

func (t *tool) restoreBackup(flags *ucli.Context) error {
	point, err := restorePoint(flags)
	if err != nil {
		return err
	}
	bump := flags.Int64("bump-revision")
	if bump < 0 || bump > 1<<50 {
		return exitcode.Errorf(exitcode.BadArgs, "invalid --bump-revision: expected a number from 0 to 2^50")
	}
	member, err := newMember(flags)
	if err != nil {
		return err
	}
	backups, err := openBackups(flags)
	if err != nil {
		return err
	}
	ctx, cancel := signal.NotifyContext(flags.Context, os.Interrupt, syscall.SIGTERM) // to remove the decrypted files
	defer cancel()
	backups.OnBadSnapshot(func(cause error) {
		_, _ = fmt.Fprintf(t.Err, "%s: warning: %v; trying an earlier snapshot\n", t.Name, cause) // only a note
	})
	reached, err := backups.Restore(ctx, point, snapshot.Options{Member: member, Bump: bump, Inspect: t.warnOfExposure})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(t.Out, "Restored revision %d of %s into %s; the store continues at revision %d\n",
		reached.Revision, stamp(reached.Time), member.Dir, reached.Continues)
	return err
}

// warnOfExposure looks at a store that is restored on a host that may be in no cluster. There kvd
// has no access policy, and would serve the CA's key and the secrets to every local process.
func (t *tool) warnOfExposure(keys snapshot.Keys) error {
	found, err := keys(layout.CAKeys)
	if err != nil || len(found) == 0 {
		return err
	}
	if _, err := local.FindRoot().State(); errors.Is(err, local.ErrAlone) {
		_, _ = fmt.Fprintf(t.Err, "%s: warning: this is a cluster's store, and a kvd outside the cluster serves its CA's key and secrets "+
			"to every client; to rebuild the cluster, use 'sudo nodectl init --from-backup' instead\n", t.Name) // only a note
	}
	return nil
}

func (t *tool) restore(flags *ucli.Context) error {
	bump := flags.Int64("bump-revision")
	if bump > 0 != flags.Bool("mark-compacted") {
		return exitcode.Errorf(exitcode.BadArgs, "--mark-compacted required if --revision-bump > 0")
	}
	member, err := newMember(flags)
	if err != nil {
		return err
	}
	options := snapshot.Options{Member: member, SkipHash: flags.Bool("skip-hash-check"), Bump: bump, Inspect: t.warnOfExposure}
	options.Others = flags.StringSlice("other-db")
	if len(options.Others) > 0 && !flags.Bool("accept-damage") {
		return errors.New("--other-db needs --accept-damage")
	}
	if flags.Bool("accept-damage") {
		err = t.salvage(flags.Args().First(), options)
	} else {
		err = t.restoreFile(flags.Args().First(), options)
	}
	if err != nil {
		return err
	}
	for name, urls := range member.InitialCluster {
		_, _ = fmt.Fprintf(t.Err, "added member %s at %s\n", name, strings.Join(urls, ","))
	}
	return nil
}

func (t *tool) restoreFile(path string, options snapshot.Options) error {
	err := snapshot.Restore(path, options)
	if errors.Is(err, backend.ErrDamaged) {
		return fmt.Errorf("%w; --accept-damage restores what can be read of %s", err, path)
	}
	if err != nil {
		return err
	}
	segments, _ := os.ReadDir(filepath.Join(filepath.Dir(path), "log")) // without them, there is nothing to say
	if filepath.Base(path) == "db" && slices.ContainsFunc(segments, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), "log-") }) {
		_, _ = fmt.Fprintf(t.Err, "%s: warning: the last writes may be only in the WAL beside the file; --accept-damage restores those too\n", t.Name) // only a note
	}
	return nil
}

func (t *tool) salvage(path string, options snapshot.Options) error {
	loss, err := snapshot.Salvage(path, options)
	if err != nil {
		return err
	}
	var report strings.Builder
	for _, key := range loss.Keys {
		report.WriteString("lost: " + strconv.Quote(string(key)) + "\n")
	}
	if len(loss.Keys) > 0 && loss.Unasked > 0 {
		fmt.Fprintf(&report, "%s: warning: %d other member(s) may still have these keys: start all members with their data, "+
			"which repairs them, or restore again with --other-db for each of their databases, with its directory log beside it\n", t.Name, loss.Unasked)
	}
	for _, hole := range loss.Holes {
		report.WriteString(t.Name + ": warning: " + hole + "\n")
	}
	fmt.Fprintf(&report, "restored revision %d, without %d lost key(s)\n", loss.Revision, len(loss.Keys))
	_, err = fmt.Fprint(t.Err, report.String())
	return err
}

func importEtcd(flags *ucli.Context) error {
	member, err := newMember(flags)
	if err != nil {
		return err
	}
	return snapshot.ImportEtcd(flags.Args().First(), snapshot.Options{Member: member})
}

func newMember(flags *ucli.Context) (m server.Config, err error) {
	m = server.Config{
		Dir: flags.String("data-dir"), Name: flags.String("name"), Token: flags.String("initial-cluster-token"),
		PeerURLs: strings.Split(flags.String("initial-advertise-peer-urls"), ","), InitialCluster: map[string][]string{},
	}
	m.Dir = cmp.Or(m.Dir, m.Name+".etcd")
	if flags.String("initial-cluster") == "" {
		m.InitialCluster[m.Name] = m.PeerURLs
		return m, nil
	}
	for pair := range strings.SplitSeq(flags.String("initial-cluster"), ",") {
		name, url, ok := strings.Cut(pair, "=")
		if !ok {
			return m, exitcode.Errorf(exitcode.BadArgs, "cannot parse %q in --initial-cluster: expected NAME=URL", pair)
		}
		m.InitialCluster[name] = append(m.InitialCluster[name], url)
	}
	if m.InitialCluster[m.Name] == nil {
		return m, exitcode.Errorf(exitcode.BadArgs, "couldn't find local name %q in the initial cluster configuration", m.Name)
	}
	return m, nil
}
