// Package database has all that we know of database servers: how to recognise a server in a container, log in, make its
// files fit for a copy, dump it, and start a new server on the copy or the dump. Packages save and restore call it in the helper
// process, as root on the container's node, and do the rest of a backup or a restore.
//
// Errors and Server.Why may be read by everybody. They hold no passwords, and no messages of the clients.
package database

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Method is a way to save a server's data.
type Method int

const (
	// Pause copies the files under a pause, with Server.BeginBaseBackup and Server.Lock around it.
	Pause Method = iota
	// Dump is Pause for a server that Server.Dump works for too.
	Dump
	// SaveFirst calls Server.Save, and then copies the files under the pause.
	SaveFirst
	// Stop copies the files while the service is stopped.
	Stop
	// Unsupported is for a program that may not get its data back from a paused copy. Server.Why says why.
	Unsupported
)

// A kind is a row of the table of servers.
type kind struct {
	name     string
	programs []string // the names of the server's executable, after symlinks
	marker   string   // if set, a file in the data directory that tells it from the next kind with such a program
	lockFile string   // if set, an open file in the data directory. Otherwise that is the working directory
	client   []string // the names of the program that loads and queries
	dumper   []string // the names of the program that dumps
	method   Method   // unless there is an obstacle

	// logIn sets the login of a server that listens. It may return errStarting or an obstacle.
	logIn func(context.Context, *Server) error

	// The other fields are for the method Dump.

	// tables, if set, returns an ID for each of the users' tables. A table that is dropped and created again gets another.
	tables func(context.Context, *Server) ([]string, error)
	// survey completes the description after the login. It returns an obstacle if a dump would lack something.
	survey func(context.Context, *Server) error
	// replication, if set, finds the other servers and the archive that depend on this server's history.
	replication func(context.Context, *Server) (project.Replication, error)
	// needsStop, if set, returns why a paused copy of the files may be of no use, or "".
	needsStop func(*Server) string
	accounts  func(*container) []string // returns what the container's variables say of the accounts
	// renew, if set, gives the account of an earlier description the password of the variables, and reports whether it could.
	renew      func(context.Context, *Server, Account) (bool, error)
	owns       func(d Description, name string, isDir bool) bool
	dump       func(context.Context, *Server, io.Writer) error
	load       func(context.Context, *Server, Loading, io.Reader) error
	trailer    string                 // is near the end of every whole dump. If empty, the client notices a truncated dump
	configures func(name string) bool // if set, it picks the extras that must be in effect BEFORE the load
	shutdown   unix.Signal
}

var kinds = []*kind{
	{
		name: "Postgres", programs: []string{"postgres"}, client: []string{"psql"}, dumper: []string{"pg_dumpall"}, method: Dump,
		logIn: logInToPostgres, tables: tablesOfPostgres, survey: surveyPostgres, replication: replicationOfPostgres, accounts: postgresAccounts,
		renew: renewPostgres, owns: postgresOwns, dump: dumpPostgres, load: loadPostgres,
		trailer: "\n-- PostgreSQL database cluster dump complete\n", configures: configuresPostgres, shutdown: unix.SIGINT,
	},
	{
		name: "MariaDB", programs: []string{"mariadbd", "mysqld"}, marker: "aria_log_control",
		client: []string{"mariadb", "mysql"}, dumper: []string{"mariadb-dump", "mysqldump"}, method: Dump,
		logIn: logInToMySQL, tables: tablesOfMySQL, survey: surveyMySQL, needsStop: mysqlNeedsStop, accounts: mysqlAccounts,
		owns: mysqlOwns, dump: dumpMySQL, load: loadMySQL, replication: replicationOfMySQL, trailer: "\n-- Dump completed", shutdown: unix.SIGTERM,
	},
	{
		name: "MySQL", programs: []string{"mysqld", "mariadbd"}, client: []string{"mysql"}, dumper: []string{"mysqldump"}, method: Dump,
		logIn: logInToMySQL, tables: tablesOfMySQL, survey: surveyMySQL, needsStop: mysqlNeedsStop, accounts: mysqlAccounts,
		owns: mysqlOwns, dump: dumpMySQL, load: loadMySQL, replication: replicationOfMySQL, trailer: "\n-- Dump completed", shutdown: unix.SIGTERM,
	},
	{
		name: "MongoDB", programs: []string{"mongod"}, lockFile: "mongod.lock",
		client: []string{"mongorestore"}, dumper: []string{"mongodump"}, method: Dump,
		logIn: logInToMongo, survey: surveyMongo, needsStop: mongoNeedsStop, accounts: mongoAccounts,
		owns: mongoOwns, dump: dumpMongo, load: loadMongo, shutdown: unix.SIGTERM,
	},
	// In Debian's packages, the server is a symlink to the checker.
	{name: "Redis", programs: []string{"redis-server", "redis-check-rdb"}, client: []string{"redis-cli"}, method: SaveFirst, logIn: logInToRedis},
	{name: "Valkey", programs: []string{"valkey-server", "valkey-check-rdb"}, client: []string{"valkey-cli", "redis-cli"}, method: SaveFirst, logIn: logInToRedis},
}

// A Description is stored in a snapshot. A description that was read from a repository must pass Check.
type Description struct {
	Engine string `json:"engine"` // "Postgres", "MariaDB", "MySQL", "MongoDB", "Redis" or "Valkey"
	Dir    string `json:"dir"`    // the data directory in the container, without symlinks
	Tables int    `json:"tables"` // how many tables its users have, or -1 if that is unknown
	// NeedsInitScripts says that the dump lacks the accounts, so a new instance must run /docker-entrypoint-initdb.d.
	NeedsInitScripts bool `json:"needsInitScripts,omitempty"`
	// OtherDirs are the directories in Dir that are no databases, for a server that has a directory for each database.
	OtherDirs []string `json:"otherDirs,omitempty"`
	Account   Account  `json:"account,omitzero"`

	// A snapshot may lack the fields below.

	// Variables is a hash of the users, passwords and database that the container's variables name.
	Variables string `json:"variables,omitempty"`
	// Unlogged names the tables whose rows only a dump has.
	Unlogged []string `json:"unlogged,omitempty"`

	// NeedsTimeline says that Postgres archives its WAL, so its files need a Branch.
	NeedsTimeline bool `json:"needsTimeline,omitempty"`

	// HasNewPassword says that Verify has set the password of the variables.
	HasNewPassword bool `json:"-"`
}

// HasDumps reports whether servers of its engine can be dumped.
func (d Description) HasDumps() bool { return d.kind() != nil && d.kind().method == Dump }

// HasOtherAccounts reports whether the variables of a server's container differ from the variables in an earlier description.
func (d Description) HasOtherAccounts(earlier Description) bool {
	return earlier.Variables != "" && d.Variables != earlier.Variables && !d.HasNewPassword
}

func (d Description) kind() *kind {
	return lists.First(kinds, func(k *kind) bool { return k.name == d.Engine })
}

// Check fails unless the engine is known, and Dir is a clean absolute path.
func (d Description) Check() error {
	if d.kind() == nil {
		return fmt.Errorf("the database engine %.40q is unknown", d.Engine)
	}
	if !path.IsAbs(d.Dir) || path.Clean(d.Dir) != d.Dir {
		return errors.New("the database's directory is not a clean absolute path")
	}
	return nil
}

// Owns reports whether a dump stands for an entry at the top of Dir. All other entries are restored as files in any case.
func (d Description) Owns(name string, isDir bool) bool {
	k := d.kind()
	return k != nil && k.owns != nil && k.owns(d, name, isDir)
}
