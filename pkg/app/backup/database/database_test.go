package database

import (
	"io"
	"net"
	"os"
	"strings"
	"testing"

	api "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/stretchr/testify/require"
)

// ownContainer has the files of the test's process.
func ownContainer(env map[string]string, command ...string) *container {
	c := &container{env: env, init: readProcess(os.Getpid())}
	c.Config, c.HostConfig = &api.Config{Cmd: command}, &api.HostConfig{}
	return c
}

func writeFile(t *testing.T, name, text string) string {
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func TestCheck(t *testing.T) {
	require.NoError(t, Description{Engine: "Valkey", Dir: "/data"}.Check())
	for _, d := range []Description{{Engine: "Oracle", Dir: "/data"}, {Engine: "MySQL"}, {Engine: "MySQL", Dir: "data"}, {Engine: "MySQL", Dir: "/data/../etc"}} {
		require.Error(t, d.Check(), d)
	}
}

func TestOwns(t *testing.T) {
	for _, c := range []struct {
		Description
		owned, extras string // a directory ends with a slash
	}{
		{Description{Engine: "Postgres"}, "PG_VERSION base/ pg_wal/ postmaster.pid", "postgresql.conf pg_hba.conf pg_log/ pg_dump.sql"},
		{Description{Engine: "MariaDB", OtherDirs: []string{"uploads"}}, "shop/ ibdata1 aria_log_control mysqld-bin.000001", "uploads/ .my-healthcheck.cnf dump.202401"},
		{Description{Engine: "MariaDB", NeedsInitScripts: true}, ".my-healthcheck.cnf", "my.cnf"},
		{Description{Engine: "MySQL"}, "#innodb_redo/ #ib_16384_0.dblwr binlog.index undo_001 mysql.ibd mysql.sock", "ca.pem mysqld-auto.cnf"},
		{Description{Engine: "MongoDB"}, "WiredTiger.turtle index-1.wt journal/", "keyfile dump/"},
		{Description{Engine: "Redis"}, "", "dump.rdb"},
		{Description{Engine: "Oracle"}, "", "base/"},
	} {
		for entry := range strings.FieldsSeq(c.owned) {
			require.True(t, c.Owns(strings.CutSuffix(entry, "/")), "%s: %s", c.Engine, entry)
		}
		for entry := range strings.FieldsSeq(c.extras) {
			require.False(t, c.Owns(strings.CutSuffix(entry, "/")), "%s: %s", c.Engine, entry)
		}
	}
}

func TestATruncatedDumpFails(t *testing.T) {
	const dump = "INSERT INTO t VALUES (1);\n-- Dump completed on 2027-01-04\n"
	pass := func(engine, text string) error {
		return Description{Engine: engine}.kind().whole(io.Discard, func(w io.Writer) error {
			_, err := io.WriteString(w, text)
			return err
		})
	}
	require.NoError(t, pass("MySQL", dump))
	require.Error(t, pass("MySQL", dump[:26]))
	require.Error(t, pass("MySQL", dump+strings.Repeat("INSERT", 100)))
	require.Error(t, pass("MongoDB", ""))
}

func TestOnlyTheHeaderSparesTheRole(t *testing.T) {
	const (
		others   = "CREATE ROLE other;\nALTER ROLE other WITH LOGIN;\n"
		password = "ALTER ROLE app WITH SUPERUSER PASSWORD 'old';\n"
	)
	rows := "\\connect shop\nCOPY t FROM stdin;\n" + strings.Repeat("CREATE ROLE app;\n", 1000) + "\\.\n"
	edited, err := sparingRole(strings.NewReader("DROP ROLE IF EXISTS app;\nCREATE ROLE app;\n"+password+others+rows), "app", false)
	require.NoError(t, err)
	text, err := io.ReadAll(edited)
	require.NoError(t, err)
	require.Equal(t, others+rows+password, string(text))

	_, err = sparingRole(strings.NewReader(others), "app", false)
	require.Error(t, err)
}

func TestGrants(t *testing.T) {
	const grants = "GRANT USAGE ON *.* TO `app`@`%`\nGRANT ALL PRIVILEGES ON `word\\_press`.* TO `app`@`%`\n" +
		"GRANT ALL PRIVILEGES ON `site%`.* TO `app`@`%`\nGRANT SELECT ON `reports`.* TO `app`@`%`"
	for database, want := range map[string]bool{"word_press": true, "site2": true, "wordXpress": false, "reports": false} {
		require.Equal(t, want, grantsAll(grants, database), database)
	}
	require.NotRegexp(t, grantOfSuper, grants)
}

func TestLogins(t *testing.T) {
	dir := t.TempDir()
	secret := writeFile(t, dir+"/secret", "a b\n")
	config := writeFile(t, dir+"/redis.conf", "# requirepass foobared\nrequirepass \"a b\"\n")
	for _, command := range [][]string{
		{"redis-server", "--requirepass", "a b"},
		{"sh", "-c", `redis-server --requirepass "${SECRET}" --save 60 1`},
		{"sh", "-c", `redis-server --requirepass "$(cat ` + secret + `)"`},
		{"redis-server", config},
	} {
		require.Equal(t, []login{{}, {password: "a b"}}, redisLogins(ownContainer(map[string]string{"SECRET": "a b"}, command...))[:2], command)
	}
	official := ownContainer(map[string]string{"POSTGRES_USER": "app", "POSTGRES_PASSWORD_FILE": secret, "FILE__MYSQL_ROOT_PASSWORD": secret})
	require.Equal(t, login{user: "app", password: "a b"}, postgresLogins(official)[0])
	require.Equal(t, login{user: "root", password: "a b"}, mysqlLogins(official)[0])
	bitnami := ownContainer(map[string]string{"POSTGRESQL_USERNAME": "app", "POSTGRESQL_PASSWORD": "x", "POSTGRESQL_POSTGRES_PASSWORD": "y"})
	require.Equal(t, login{user: "postgres", password: "y"}, postgresLogins(bitnami)[0])
}

func TestListeners(t *testing.T) {
	socket := t.TempDir() + "/socket"
	local, err := net.Listen("unix", socket)
	require.NoError(t, err)
	defer func() { require.NoError(t, local.Close()) }()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { require.NoError(t, port.Close()) }()

	p := readProcess(os.Getpid())
	found := parseListeners(p.openFiles(), p.read("net/unix"), p.read("net/tcp"))
	require.Equal(t, []string{socket}, found.sockets)
	require.Len(t, found.ports, 1)
	require.Equal(t, port.Addr().String(), found.ports[0].String())
	require.False(t, found.arePublic())
}

func TestInnerID(t *testing.T) {
	id, found := innerID("Name:\tpostgres\nUid:\t0\t100070\t0\t0\n", "Uid", "0 1000 1\n1 100001 65536\n")
	require.True(t, found)
	require.EqualValues(t, 70, id)
}

func TestAnApplicationBesideTheServerIsAnObstacle(t *testing.T) {
	for program, isAlone := range map[string]bool{"/sbin/tini": true, "/command/s6-supervise": true, "/bin/bash": true, "/usr/bin/node": false} {
		c := ownContainer(nil)
		s := &Server{kind: kinds[0], container: c}
		s.listeners.ports = append(s.listeners.ports, parseAddress("00000000:1538"))
		c.servers, c.others = []*Server{s}, []process{{exe: program}}
		require.Equal(t, isAlone, s.checkAlone() == nil, program)
	}
}

func TestAProgramInAMulticallBinaryHasItsOwnName(t *testing.T) {
	for command, want := range map[string]string{
		"/bin/busybox busybox crond -f":                                           "crond",
		"/bin/busybox /bin/sleep 9":                                               "sleep",
		"/bin/coreutils sleep infinity":                                           "sleep",
		"/bin/coreutils /bin/coreutils --coreutils-prog-shebang=sleep /bin/sleep": "sleep",
		"/bin/busybox busybox":                                                    "busybox",
		"/usr/bin/node sleep":                                                     "node",
	} {
		words := strings.Fields(command)
		require.Equal(t, want, process{exe: words[0], args: words[1:]}.program(), command)
	}
}

func TestProgramsThatSupportNoCopyAreNamed(t *testing.T) {
	for command, want := range map[string]string{
		"/jdk/bin/java -m org.elasticsearch.server/org.elasticsearch.bootstrap.Elasticsearch": "Elasticsearch",
		"/jdk/bin/java org.opensearch.bootstrap.OpenSearch":                                   "OpenSearch",
		"/usr/local/bin/dragonfly --logtostderr":                                              "Dragonfly",
		"/jdk/bin/java -jar shop.jar":                                                         "",
		"/bin/grep org.elasticsearch.":                                                        "",
	} {
		c, words, got := ownContainer(nil), strings.Fields(command), ""
		c.others = []process{{exe: words[0], args: words}}
		for _, s := range c.unsupported() {
			got += s.Engine
		}
		require.Equal(t, want, got, command)
	}
}

func TestMongoDBWithoutAJournalIsStopped(t *testing.T) {
	config := writeFile(t, t.TempDir()+"/mongod.conf", "storage:\n  journal:\n    enabled: false\n")
	for command, want := range map[string]Method{"mongod": Dump, "mongod --nojournal": Stop, "mongod --config " + config: Stop} {
		s := &Server{Method: Dump, kind: Description{Engine: "MongoDB"}.kind(), container: ownContainer(nil), process: process{args: strings.Fields(command)}}
		s.checkPause()
		require.Equal(t, want, s.Method, command)
	}
}

func TestExtrasFollowNoLinks(t *testing.T) {
	volume, extras, outside := t.TempDir(), t.TempDir(), t.TempDir()
	require.NoError(t, os.Mkdir(volume+"/data", 0o700))
	require.NoError(t, os.Symlink(outside, volume+"/link"))
	require.NoError(t, os.Symlink(outside+"/file", volume+"/data/pg_hba.conf"))
	for _, name := range []string{"pg_hba.conf", "postgresql.conf", "PG_VERSION"} {
		writeFile(t, extras+"/"+name, "restored")
	}
	early, late, err := Loading{Description: Description{Engine: "Postgres"}, Extras: extras}.extras()
	require.NoError(t, err)
	require.Equal(t, []string{"postgresql.conf"}, early)
	require.Equal(t, []string{"pg_hba.conf"}, late)

	require.Error(t, dataDir{volume, "link"}.receive(extras, late))
	s := &Server{container: ownContainer(nil), Description: Description{Dir: volume + "/data"}}
	_, err = s.dirOnNode()
	require.ErrorContains(t, err, "in no volume")
	s.container.Mounts = []api.MountPoint{{Type: mount.TypeBind, Source: volume, Destination: volume}}
	dir, err := s.dirOnNode()
	require.NoError(t, err)
	require.NoError(t, dir.receive(extras, late))
	require.Equal(t, "restored", s.container.read(volume+"/data/pg_hba.conf"))
	require.NoFileExists(t, outside+"/file")
	require.NoFileExists(t, outside+"/pg_hba.conf")
}
