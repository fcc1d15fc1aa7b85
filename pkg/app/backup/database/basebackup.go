package database

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
)

// This file takes a base backup of Postgres, with the low-level API of its manual's chapter on continuous archiving.
//
// The files of the tables are copied once, while the server writes to them. Only the WAL and the server's small files
// are copied in the pause, so the length of the pause does not depend on the size of the database. A server that starts
// on the copy replays the WAL up to that pause, which makes the copy of the same instant as the application's other files.

var (
	// tableFilesOfPostgres must be copied between the start and the end of the backup. They include the state of prepared
	// transactions: after the backup's end, recovery fails if the WAL prepares a transaction that already has a file.
	tableFilesOfPostgres = regexp.MustCompile(`^(base|global/\d.*|pg_twophase)$`)
	// uselessFiles are the files that a server makes anew, or that belong to the running server alone.
	uselessFiles = regexp.MustCompile(`^(postmaster\.(pid|opts)|pg_(replslot|dynshmem|stat_tmp)/.*|pg_wal/.*\.backup|base/pgsql_tmp|.*/pg_internal\.init.*)$`)
	walSegment   = regexp.MustCompile(`^pg_wal/[0-9A-F]{24}$`)
	firstSegment = regexp.MustCompile(`(?m)^START WAL LOCATION: .*\(file ([0-9A-F]{24})\)$`)
)

// A BaseBackup is a base backup that has begun. The names that its methods take are relative to the data directory.
type BaseBackup struct {
	server  *Server
	session *session
	stop    string // the statement that ends it
	label   string // the content of backup_label, once it has ended
	first   string // the name of the first segment of the WAL that it needs, likewise
}

// BeginBaseBackup returns nil for a server that cannot take a base backup. All its files are then copied in the pause.
// The caller copies the files once, calls End, finishes the copy under a pause, and calls Complete and Close.
func (s *Server) BeginBaseBackup(ctx context.Context) *BaseBackup {
	if s.Engine != "Postgres" || !s.isInOneDir {
		return nil
	}
	start, stop := "pg_backup_start('corebox', true)", "pg_backup_stop(false)"
	if major, _ := strconv.Atoi(strings.TrimSpace(s.container.read(path.Join(s.Dir, "PG_VERSION")))); major < 15 {
		start, stop = "pg_start_backup('corebox', true, false)", "pg_stop_backup(false, false)"
	}
	b := &BaseBackup{server: s, stop: "SELECT labelfile FROM " + stop}
	b.session = s.open(ctx, scriptInPostgres(s, "postgres", nil, "-At", "-v", "ON_ERROR_STOP=1"))
	const (
		stayConnected = "SELECT set_config(name, '0', false) FROM pg_settings WHERE name IN ('idle_session_timeout', 'transaction_timeout', 'lock_timeout')"
		// A temporary slot keeps the server from recycling the WAL, and goes with the session.
		keepWAL = "SELECT pg_create_physical_replication_slot('corebox_' || pg_backend_pid(), true, true)"
	)
	if _, err := b.session.ask(ctx, stayConnected+";\n"+keepWAL+";\nSELECT "+start); err != nil { // as with wal_level=minimal
		b.Close()
		return nil
	}
	return b
}

// End comes after the first pass over the files. After an error, all the files can still be copied in the pause.
func (b *BaseBackup) End(ctx context.Context) error {
	label, err := b.session.ask(ctx, b.stop)
	if err != nil {
		return fmt.Errorf("cannot end the base backup: %w", err)
	}
	found := firstSegment.FindStringSubmatch(label)
	if found == nil {
		return errors.New("the label of the base backup names no WAL")
	}
	b.label, b.first = strings.TrimSuffix(label, "\n"), "pg_wal/"+found[1]
	return nil
}

// Skips reports whether the copy must be without a file.
func (b *BaseBackup) Skips(name string) bool {
	if !walSegment.MatchString(name) {
		return uselessFiles.MatchString(name)
	}
	return b.first == "" || name < b.first || b.isRecycled(name)
}

// isRecycled reports whether a segment of the WAL only has its name in advance. Its first page then has another address
// than the name. See XLogLongPageHeaderData in Postgres's xlog_internal.h.
func (b *BaseBackup) isRecycled(name string) bool {
	const addressAt, sizeAt, headerSize = 8, 32, 36
	header := []byte(b.server.container.readStart(path.Join(b.server.Dir, name), headerSize))
	if len(header) < headerSize {
		return false
	}
	address, size := binary.NativeEndian.Uint64(header[addressAt:]), uint64(binary.NativeEndian.Uint32(header[sizeAt:]))
	if size == 0 { // it was never written
		return true
	}
	return !strings.HasSuffix(name, fmt.Sprintf("%08X%08X", address>>32, address%(1<<32)/size))
}

// Keeps reports whether a file or a directory must stay as the passes before End have copied it.
func (b *BaseBackup) Keeps(name string) bool { return tableFilesOfPostgres.MatchString(name) }

// LabelFile is the name of a base backup's label.
const LabelFile = "backup_label"

// Label returns the content of LabelFile, unless the finished copy of the data directory lacks WAL.
func (b *BaseBackup) Label(has func(name string) bool) ([]byte, error) {
	if !has(b.first) { // the server removes the oldest first
		return nil, errors.New("the server has removed WAL that its base backup needs; raise max_slot_wal_keep_size")
	}
	return []byte(b.label), nil
}

// Complete adds the label to the finished copy of the data directory.
func (b *BaseBackup) Complete(dir *os.Root) error {
	label, err := b.Label(func(name string) bool {
		_, err := dir.Lstat(name)
		return err == nil
	})
	if err != nil {
		return err
	}
	return replaceIn(dir, LabelFile, label)
}

// Close lets the server recycle its WAL again. It may be repeated.
func (b *BaseBackup) Close() { b.session.close() }
