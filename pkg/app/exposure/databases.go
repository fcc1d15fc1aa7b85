package exposure

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file recognises databases, caches and search servers. Message brokers, object stores and HTTP caches are none:
// their clients are often elsewhere.

// A server is a family of programs. Each field is a list of words.
type server struct {
	images   string // the last parts of their names, or the last two
	programs string
	// ports give the server away in any image. Other programs use the sharedPorts too.
	ports, sharedPorts string
}

func servers() []server {
	return []server{
		{
			images: "postgres postgresql postgresql-repmgr postgis pgvector pgvecto-rs vchord-postgres vchord-suite timescaledb timescaledb-ha " +
				"pgautoupgrade paradedb citus spilo pgbouncer pgpool pgcat",
			programs: "postgres postmaster pgbouncer pgpool pgcat", ports: "5432 6432", sharedPorts: "5433 6543",
		},
		{images: "supavisor", sharedPorts: "5432 6543"},
		{
			images:   "mysql mysql-server mariadb mariadb-galera percona percona-server percona-xtradb-cluster proxysql maxscale tidb dolt-sql-server",
			programs: "mysqld mysqld_safe mariadbd mariadbd-safe", ports: "3306 33060", sharedPorts: "3307 6033",
		},
		{
			images:   "redis redismod redis-stack redis-stack-server redis-sentinel redis-cluster valkey valkey-bundle valkey-cluster keydb dragonfly garnet kvrocks falkordb",
			programs: "redis-server redis-sentinel redis-stack-server valkey-server keydb-server dragonfly", ports: "6379 16379 26379", sharedPorts: "6380",
		},
		{images: "memcached", programs: "memcached", ports: "11211"},
		{
			images:   "mongo mongodb mongodb-community-server mongodb-enterprise-server mongodb-atlas-local percona-server-mongodb ferretdb",
			programs: "mongod mongos", ports: "27017 27018 27019",
		},
		{images: "mssql/server mssql-server mssql-server-linux azure-sql-edge", programs: "sqlservr", ports: "1433"},
		{images: "oracle-xe oracle-free", ports: "1521"},
		{images: "firebird", sharedPorts: "3050"},
		{images: "cockroach yugabyte", programs: "cockroach yugabyted", ports: "26257"},
		{images: "clickhouse clickhouse-server clickhouse-keeper", programs: "clickhouse-server", sharedPorts: "8123 9000 9004 9005 9009"},
		{images: "cassandra scylla", programs: "cassandra", ports: "9042"},
		{images: "couchdb couchbase couchbase/server", ports: "5984 11210"},
		{images: "neo4j memgraph memgraph-mage memgraph-platform", ports: "7687", sharedPorts: "7474"},
		{images: "arangodb", programs: "arangod", ports: "8529"},
		{images: "rethinkdb", programs: "rethinkdb", sharedPorts: "28015"},
		{images: "surrealdb", sharedPorts: "8000"},
		{images: "edgedb geldata/gel libsql-server rqlite ravendb dynamodb-local", sharedPorts: "5656"},
		{images: "influxdb questdb crate victoria-metrics", programs: "influxd influxdb3", sharedPorts: "8086 8181 8428 8812"},
		{images: "etcd zookeeper cp-zookeeper", programs: "etcd", ports: "2379 2181"},
		{images: "elasticsearch elasticsearch-oss opensearch wazuh-indexer", programs: "elasticsearch opensearch", ports: "9200 9300"},
		{images: "meilisearch", programs: "meilisearch", ports: "7700"},
		{images: "typesense", programs: "typesense-server", ports: "8108"},
		{images: "solr", programs: "solr-foreground solr-precreate", ports: "8983"},
		{images: "manticore valeriansaliou/sonic zincsearch quickwit", programs: "searchd", ports: "9306 9312", sharedPorts: "1491 9308"},
		{images: "qdrant", programs: "qdrant", ports: "6333 6334"},
		{images: "milvus weaviate chroma", programs: "milvus weaviate", ports: "19530", sharedPorts: "8000 8080 50051"},
	}
}

func hasWord(words, word string) bool { return slices.Contains(strings.Fields(words), word) }

// IsDatabase reports whether a service's image or command is that of a database, a cache or a search server.
func IsDatabase(s project.Service) bool {
	_, isKnown := serverOf(s)
	return isKnown
}

func serverOf(s project.Service) (server, bool) {
	image := s.ImageName()
	withOwner := path.Base(path.Dir(s.Repository())) + "/" + image
	program := programOf(slices.Concat(s.Entrypoint(), s.Command()))
	return lists.Find(servers(), func(known server) bool {
		return hasWord(known.images, image) || hasWord(known.images, withOwner) || hasWord(known.programs, program)
	})
}

// programOf returns the program that a command line ends up running. Of a shell's script that is the last command.
func programOf(words []string) string {
	for len(words) > 0 {
		name := path.Base(words[0])
		switch {
		case hasWord("sh ash bash dash", name) && len(words) > 2 && strings.HasPrefix(words[1], "-") && strings.Contains(words[1], "c"):
			script := strings.NewReplacer("\\\n", " ", "&&", "\n", ";", "\n").Replace(words[2])
			script = strings.TrimSpace(script)
			words = strings.Fields(script[strings.LastIndex(script, "\n")+1:])
		case hasWord("exec env tini dumb-init --", name), strings.Contains(name, "entrypoint"), strings.Contains(words[0], "="):
			words = words[1:]
		case hasWord("gosu su-exec", name) && len(words) > 1:
			words = words[2:]
		case strings.Contains(words[0], "://"): // an argument for the image's entrypoint, which is a client
			return ""
		default:
			return name
		}
	}
	return ""
}

// portsOfDatabase returns the ports on which a service listens if it is a database: the usual ones, and any in its command.
func portsOfDatabase(s project.Service) []uint16 {
	known, isKnown := serverOf(s)
	if !isKnown {
		return nil
	}
	command := strings.ReplaceAll(strings.Join(s.Command(), " "), "=", " ")
	return numbersIn(known.ports + " " + known.sharedPorts + " " + command + " " + s.Environment()["PGPORT"])
}

func numbersIn(words string) (numbers []uint16) {
	for word := range strings.FieldsSeq(words) {
		if number, err := strconv.ParseUint(word, 10, 16); err == nil {
			numbers = append(numbers, uint16(number))
		}
	}
	return numbers
}

// wellKnownPorts returns the container's ports that only databases use. It leaves out a port in the middle of
// a range of three or more, such as the 27015-27030 of a game's server.
func wellKnownPorts(s project.Service, ports []project.Port) (found []uint16) {
	isTarget := map[uint16]bool{}
	for _, p := range ports {
		isTarget[p.Target] = isTarget[p.Target] || p.Protocol == "tcp"
	}
	known := lists.FlatMap(servers(), func(each server) []uint16 { return numbersIn(each.ports) })
	if hasWord("ocis ocis-rolling opencloud opencloud-rolling", s.ImageName()) { // its web server has the port of Elasticsearch
		known = slices.DeleteFunc(known, func(port uint16) bool { return port == 9200 })
	}
	if s.ImageName() == "scrutiny" { // it has InfluxDB inside
		known = append(known, 8086)
	}
	for _, port := range known {
		first := port
		for first > 1 && isTarget[first-1] {
			first--
		}
		isInRange := first < port-1 || first < port && isTarget[port+1]
		if isTarget[port] && (!isInRange || slices.Contains(known, first)) {
			found = append(found, port)
		}
	}
	return found
}
