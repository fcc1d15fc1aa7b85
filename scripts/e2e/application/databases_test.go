//go:build full

package application

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"
)

// A savedDatabase has a Compose file in testdata/databases, whose client has its commands in variables.
type savedDatabase struct {
	name   string
	push   func()
	method string // in the output of the backup
	source string // in the output of the restore
}

// TestDatabasesComeBack backs up and restores each database under a stream of writes. No Compose file mentions backups.
// After its last trial, each gets content that is valid, and that a dump or a plain copy does not bring back.
func TestDatabasesComeBack(t *testing.T) {
	o := newOperatorWithS3(t)
	for _, c := range []savedDatabase{
		{"redis", o.pushRedis, "after Redis has written them", ""},
		{"sqlite", o.pushSQLite, "in a pause", ""},
		{"postgres", func() { o.pushPostgresVersion(17) }, "dump of Postgres", "from its files"},
		{"mariadb", o.pushMariaDB, "dump of MariaDB", "from its files"},
		{"mysql", o.pushMySQL, "dump of MySQL", "from its files"},
		{"mongo", o.pushMongo, "dump of MongoDB", "from its files"},
	} {
		t.Run(c.name, func(t *testing.T) {
			parent := o.T
			o.T = t
			defer func() { o.T = parent }()
			c.push()
			o.restoreUnderWrites(c)
		})
	}
}

func newOperatorWithS3(t *testing.T) *operator {
	o := newPlainOperator(t, 1)
	o.pushRestic()
	o.startS3()
	o.Write(o.Dir+"/password", "at-least-12-chars\n")
	o.appctl(o.Dir, "backups", s3Bucket, "--yes", "--password-file", "password", "--env", "AWS_ACCESS_KEY_ID="+s3User, "--env", "AWS_SECRET_ACCESS_KEY="+s3Secret)
	return o
}

// keys waits until the output of appctl has at least 20 matches of a pattern, and returns their first groups.
func (o *operator) keys(dir, pattern string, args ...string) (found []string) {
	o.Await("the database has keys", func() error {
		output, err := o.commandIn(dir, append([]string{"appctl"}, args...)...).CombinedOutput()
		found = nil
		for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(output, -1) {
			found = append(found, string(match[1]))
		}
		if err != nil || len(found) < 20 {
			return fmt.Errorf("%d keys (%v): %.500s", len(found), err, output)
		}
		return nil
	})
	return found
}

func (o *operator) restoreUnderWrites(c savedDatabase) {
	dir := o.Dir + "/" + c.name
	o.Write(dir+"/compose.yaml", o.Read("testdata/databases/"+c.name+".yaml"))
	o.Write(dir+"/writer.sh", o.Read("testdata/databases/writer.sh"))
	o.appctl(dir, "deploy")
	defer o.appctl(dir, "rm", "--yes")
	client := func(script string) string { return o.appctl(dir, "exec", "client", "sh", "-c", script) }
	acknowledged := func() []string { return o.keys(dir, `acknowledged (key-\S+)`, "logs", "--tail", "all", "client") }
	acknowledged()
	require.Regexp(o.T, "was (restored on trial|verified)", o.appctl(dir, "backup"))

	client(`sh -ec "$AWKWARD"`)
	content := client(`sh -ec "$SHOW"`)
	require.NotEmpty(o.T, content)
	client("touch /tmp/churn")
	before := acknowledged()
	backup := o.appctl(dir, "backup")
	require.Contains(o.T, backup, c.method)
	require.NotRegexp(o.T, "on trial|with a stop|warning", backup)

	client(`rm /tmp/churn; sh -c "$STORE" key-regretted`)
	require.Contains(o.T, o.appctl(dir, "restore", "--yes"), c.source)
	stored := o.keys(dir, `(key-\S+)`, "exec", "client", "sh", "-c", `sh -c "$LIST"`)
	require.Subset(o.T, stored, before)
	require.NotContains(o.T, stored, "key-regretted")
	require.Equal(o.T, content, client(`sh -ec "$SHOW"`))
}

func (s *site) pushMariaDB() {
	layer := s.layer(map[string]string{"entrypoint": "testdata/wordpress/mariadb.sh"})
	config := v1.Config{Cmd: []string{"entrypoint"}, Env: []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin"}}
	s.pushLayers("mariadb:10", config, layer, s.debian("new", mariadbPackages))
}

func (s *site) pushRedis() {
	prefix := s.conda("redis-server=8.8.0")
	s.push("redis:8", s.layer(nil, prefix+"/bin/redis-server", prefix+"/bin/redis-cli"), v1.Config{WorkingDir: "/data", Env: pathWith(prefix)})
}

func (s *site) pushSQLite() { s.pushFromConda("sqlite:3", "sqlite=3.53.4", "bin/sqlite3") }

func (s *site) pushMySQL() {
	server, client := s.conda("mysql-server=9.6.0"), s.conda("mysql-client=9.6.0")
	layer := s.databaseLayer("testdata/mysql.sh", `bin/mysqld bin/mysql bin/mysqladmin bin/mysqldump
		lib/plugin/component_reference_cache.so share/mysql/english share/mysql/charsets`, server, client)
	s.push("mysql:9", layer, v1.Config{Entrypoint: []string{"docker-entrypoint.sh"}, Cmd: []string{"mysqld"}, Env: pathWith(server, client)})
}

// pushMongo has no entrypoint, because conda-forge has no shell with which one could create an account.
func (s *site) pushMongo() {
	server, tools := s.conda("mongodb=8.0.23"), s.conda("mongo-tools=100.13.0")
	programs := []string{server + "/bin/mongod"}
	for _, name := range []string{"dump", "restore", "import", "export"} {
		programs = append(programs, tools+"/bin/mongo"+name)
	}
	s.push("mongo:8", s.layer(nil, programs...), v1.Config{Cmd: []string{"mongod", "--bind_ip_all"}, Env: pathWith(server, tools)})
}

// pathWith returns the variables of an image that has programs of conda-forge.
func pathWith(prefixes ...string) []string {
	return []string{"PATH=/usr/local/bin:/usr/bin:/bin:" + strings.Join(prefixes, "/bin:") + "/bin"}
}

// databaseLayer has an entrypoint, the directory for init scripts, and the files that match some patterns below each prefix.
func (s *site) databaseLayer(entrypoint, patterns string, prefixes ...string) v1.Layer {
	files := []string{"/usr/bin/bash"}
	for _, prefix := range prefixes {
		for pattern := range strings.FieldsSeq(patterns) {
			matches, err := filepath.Glob(prefix + "/" + pattern)
			s.Check(err)
			files = append(files, matches...)
		}
	}
	root, archive := s.T.TempDir(), s.T.TempDir()+"/layer.tar"
	s.Check(os.Mkdir(root+"/docker-entrypoint-initdb.d", 0o755))
	s.Host("install", "-D", entrypoint, root+"/usr/local/bin/docker-entrypoint.sh")
	s.Host("sh", append([]string{"testdata/image.sh", archive, root}, files...)...)
	return s.layerOf(archive)
}

// pushPostgresVersion pushes postgres:17 or postgres:18, with pgvector, and the variables of the official image.
func (s *site) pushPostgresVersion(major int) {
	prefix := s.conda("postgresql=" + map[int]string{17: "17.10", 18: "18.6"}[major] + "+pgvector")
	s.pushPostgresOf(prefix, major)
}

// pushPostgresOf takes the directory of conda-forge's package.
func (s *site) pushPostgresOf(prefix string, major int) {
	data := "/var/lib/postgresql/data"
	if major >= 18 {
		data = fmt.Sprintf("/var/lib/postgresql/%d/docker", major)
	}
	layer := s.databaseLayer("testdata/postgres.sh", `bin/postgres bin/initdb bin/pg_ctl bin/pg_isready bin/pg_dump* bin/psql lib/plpgsql.so
		lib/dict_snowball.so share/*.* lib/vector.so share/extension/plpgsql* share/extension/vector* share/timezonesets share/tsearch_data share/zoneinfo/UTC`, prefix)
	s.push(fmt.Sprintf("postgres:%d", major), layer, v1.Config{
		Entrypoint: []string{"docker-entrypoint.sh"}, Cmd: []string{"postgres"},
		Env: append(pathWith(prefix), fmt.Sprint("PG_MAJOR=", major), "PGDATA="+data),
	})
}
