package project

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHostsIn(t *testing.T) {
	for text, hosts := range map[string]string{
		"URL=postgres://postgres:12345@db/shop":    "db",
		"DB_HOST=DB\nCACHE=redis:6379":             "db redis",
		"fastcgi_pass app:9000;":                   "app",
		"proxy_pass http://api:8080$request_uri;":  "api",
		"targets: [app:9090]\n<a>http://b</a>":     "app b",
		"psql -h db -U postgres":                   "db",
		`{"host": "search"}`:                       "search",
		"IMAGE=postgres:17\nKIND=mysql\nROLE=web":  "",
		"BROKERS=kafka-1:9092,kafka-2.events:9092": "kafka-1 kafka-2.events",
	} {
		require.Equal(t, hosts, strings.Join(HostsIn(text), " "), text)
	}
}
