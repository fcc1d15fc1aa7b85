//go:build full

package database

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// awkwardMySQL has a value of each type that a dump could change, and each kind of object that its load could disturb.
const awkwardMySQL = `set names utf8mb4, sql_mode = 'NO_AUTO_VALUE_ON_ZERO', time_zone = '+05:00';
create database shop; use shop;
create table places (id int auto_increment primary key, lon float, fixed float(9, 3), d double, twice double as (lon * 2) virtual, hidden float invisible default 1.2345678);
insert into places (id, lon, fixed, d) values (0, -122.41942, 123456.789, 0.1234567890123456789), (1, 3.4028234e38, null, 1e-300), (2, 1e-45, 0, -0e0), (3, null, 1, 1);
create table ` + "`a ``b`" + ` (place int, foreign key (place) references places (id), t text, l varchar(9) character set latin1, u varchar(9) character set utf16, b blob, n binary(3),
	bits bit(64), e enum('2', '1'), s set('a', 'b'), j json, g geometry, ts timestamp(6) null, dt date, y year, money decimal(65, 30), big bigint unsigned);
insert into ` + "`a ``b`" + ` values
	(0, 'it''s \\ "\0\t\r\n\Z 😀\nUSE x;', 0x80e9, 'é😀', 0x000a095c27c35cff0d, 0x5c, 0xffffffffffffff01, '1', 'a,b', '{"a": "é\\n", "f": 0.1}', point(1.1, 2), '2027-01-05 01:02:03.456789', '0000-00-00', 0, 1 / 3, 18446744073709551615),
	(1, 'NULL', '', 'end', '', 'NUL', 0, '2', '', 'null', null, null, null, 2027, 0, 0);
insert into ` + "`a ``b`" + ` values ();
create table log (n int);
create table old (f float) engine MyISAM; insert into old values (1234567);
create table large (t longtext); insert into large values (repeat('x', 700000)), ('end of the response');
create trigger logs after insert on places for each row insert into log values (new.id);
create view west as select id from places where lon < 0;
create function unit_price() returns int deterministic return 1;
create event tidy on schedule every 1 day starts '2037-01-01' do delete from log;
create table samples (f float, key (f));
`

func TestADumpOfMySQLRoundsNoValue(t *testing.T) {
	eachMySQL(t, func(t *testing.T, start func() *host, query string) {
		h, other := start(), start()
		script, random := awkwardMySQL, rand.New(rand.NewPCG(1, 2))
		var samples []string
		for len(samples) < 2000 {
			if f := float64(math.Float32frombits(random.Uint32())); !math.IsNaN(f) && !math.IsInf(f, 0) {
				samples = append(samples, fmt.Sprintf("(%.17e)", f))
			}
		}
		script += "insert into samples values " + strings.Join(samples, ",") + ";\n"
		show := "use shop; select id, lon * 1e0, fixed * 1e0, d, twice, hidden * 1e0 from places; select f * 1e0 from samples order by f; select f * 1e0 from old; select sha2(t, 256) from large; " +
			"select place, hex(t), hex(l), hex(u), hex(b), hex(n), hex(bits), e, s, hex(j), hex(g), ts, dt, y, money, big from `a ``b`; select * from west; select unit_price(); " +
			"select event_name from information_schema.events; select count(*) from log; insert into places (id) values (null); select * from log"
		if h.find().Engine == "MariaDB" {
			script += "create sequence numbers nocache; do nextval(numbers), nextval(numbers); create table ids (u uuid, i inet6); insert into ids values (uuid(), '::1');\n"
			show += "; select nextval(numbers); select * from ids"
		}
		writeFile(t, h.dir+"/script", script)
		h.sh(strings.TrimSuffix(query, "-e ") + "<script")
		h.copyTo(other)
		require.Equal(t, h.sh(query+"'"+show+"'"), other.sh(query+"'"+show+"'"))

		s, dropped := h.find(), false
		err := s.Dump(t.Context(), writerFunc(func() {
			if !dropped {
				dropped = true
				h.sh(query + "'drop table shop.samples'")
			}
		}), t.Logf)
		require.ErrorIs(t, err, ErrSchemaChanged)
		require.NoError(t, s.Dump(t.Context(), io.Discard, t.Logf))
	})
}

// A writerFunc is called for each write.
type writerFunc func()

func (w writerFunc) Write(p []byte) (int, error) {
	w()
	return len(p), nil
}

func TestTheDumpProgramOfMySQLSaysThatATableWasDropped(t *testing.T) {
	eachMySQL(t, func(t *testing.T, start func() *host, query string) {
		h := start()
		h.sh(query + `'create database shop; use shop; create table a (t longtext); create table z (n int);
			insert into a values (repeat("x", 3000000)), (repeat("y", 3000000)), (repeat("z", 3000000))'`)
		var dump bytes.Buffer
		dropped := false
		err := h.find().Dump(t.Context(), io.MultiWriter(&dump, writerFunc(func() {
			if !dropped && bytes.Contains(dump.Bytes(), []byte("INSERT INTO `a`")) {
				dropped = true
				h.sh(query + "'drop table shop.z'")
			}
		})), t.Logf)
		require.ErrorIs(t, err, ErrSchemaChanged)

		h.sh(query + `'change replication source to source_host = "127.0.0.1", source_port = 1' 2>/dev/null || ` + query + `'change master to master_host = "127.0.0.1", master_port = 1'`)
		s := h.find()
		require.True(t, s.Replication.IsReplica)
		require.Equal(t, Pause, s.Method)
	})
}

func TestADumpOfPostgresRoundsNoValue(t *testing.T) {
	h, other := serve(t, newPostgres+" -c extra_float_digits=-3"), serve(t, newPostgres)
	h.sh(psql + `-c "create table t as select random()::float4 f, random() d, point(random(), 1) p from generate_series(1, 1000)"`)
	h.copyTo(other)
	const show = psql + "-c 'select float4send(f), float8send(d), point_send(p) from t'"
	require.Equal(t, h.sh(show), other.sh(show))
}

func TestADumpOfMongoDBRoundsNoValue(t *testing.T) {
	const script = `mkdir data; exec mongod --dbpath data --port 0 --nounixsocket`
	const document = `{"_id":{"$numberLong":"9007199254740993"},"d":{"$numberDouble":"0.30000000000000004"},"m":{"$numberDecimal":"0.1234567890123456789012345678901230"}}`
	h, other := serve(t, script, "mongodb=8.0.23", "mongo-tools=100.13.0"), serve(t, script, "mongodb=8.0.23", "mongo-tools=100.13.0")
	things := func(h *host) string {
		return " --quiet -d shop -c things --host " + h.find().listeners.ports[0].String()
	}
	h.sh("echo '" + document + "' | mongoimport" + things(h))
	h.copyTo(other)
	require.Equal(t, document, other.sh("mongoexport --jsonFormat canonical"+things(other)))
}

func TestOnlyTheKeysThatShouldLastAreCounted(t *testing.T) {
	for _, program := range []struct{ name, from string }{{"redis", "redis-server=8.8.0"}, {"valkey", "valkey-server=9.1.0"}} {
		for options, want := range map[string]int{
			"":                               2,
			"--save '' --appendonly yes":     2,
			"--maxmemory-policy allkeys-lru": 2, // without a limit, it evicts nothing
			"--maxmemory-policy volatile-lru --maxmemory 99mb": 2,
			"--maxmemory-policy allkeys-lru --maxmemory 99mb":  -1,
			"--save ''": -1,
		} {
			h := serve(t, "exec "+program.name+`-server --port 0 --unixsocket "$PWD/socket" `+options, program.from)
			h.sh(`printf 'set a 1\nset session 1 ex 999\nselect 3\nset b 1\n' | ` + program.name + "-cli -s socket")
			s := h.find()
			require.NoError(t, s.Save(t.Context()))
			require.Equal(t, want, s.Keys, "%s %s", program.name, options)
		}
	}
}

func TestPostgresIsRecognisedBehindAWrapperOfNix(t *testing.T) {
	programs, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres") // the pattern is valid
	require.NotEmpty(t, programs)
	version := filepath.Base(filepath.Dir(filepath.Dir(programs[0])))
	// The server finds its libraries and its data relative to its program.
	h := serve(t, fmt.Sprintf(`bin=$PWD/lib/postgresql/%[1]s/bin; mkdir -p $bin; ln -s /usr/share share; ln -s /usr/lib/postgresql/%[1]s/lib $bin/../lib
		 cp %[2]s $bin/.postgres-wrapped; ln -s .postgres-wrapped $bin/postgres
		%[3]s initdb --no-sync -U supabase_admin data; echo 'create role postgres login' | %[3]s postgres --single -D data postgres
		exec %[3]s $bin/postgres -D data -k "$PWD" -c listen_addresses=`, version, programs[0], asPostgres))
	s := h.find()
	require.Equal(t, ".postgres-wrapped", filepath.Base(s.process.exe))
	require.Equal(t, Dump, s.Method, s.Why)
}
