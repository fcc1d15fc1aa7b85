package project

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhichFileRedisLoads(t *testing.T) {
	const plain, logged = "/data/dump.rdb", "/data/appendonlydir"
	const mounted = `"volumes":[{"type":"bind","source":"./` + FilesDir + `/conf","target":"/etc/redis"}]`
	files := []File{
		{Path: "conf/redis.conf", Data: []byte("\ufeffDIR \"/my data\"\r\n# appendonly yes\r\ninclude /etc/redis/more.conf\r\n")},
		{Path: "conf/more.conf", Data: []byte("dbfilename keys.rdb\ninclude /etc/redis/more.conf\n")},
		{Path: "configs/main", Data: []byte("appendonly yes")},
	}
	serviceOf := func(image, definition string) Service {
		var keys map[string]json.RawMessage
		require.NoError(t, json.Unmarshal(fmt.Appendf(nil, "{%s}", definition), &keys), definition)
		s := Service{Definition: Definition(keys), Images: []Image{{Name: image}}, Files: files}
		s.Resources = map[string]object{"configs": {"inline": json.RawMessage(`{"content":"appendonly yes"}`)}}
		return s
	}
	for _, c := range []struct{ image, definition, want string }{
		{"redis:8", ``, plain},
		{"redis:8", `"command":["--appendonly","yes"]`, logged},
		{"valkey/valkey", `"command":["valkey-server","--appendonly yes"]`, logged},
		{"mine", `"command":["/usr/bin/redis-server","--appendonly","YES","--appendonly","no","--dir","sub"]`, "/data/sub/dump.rdb"},
		{"redis", `"working_dir":"/srv","command":["redis-server","--dbfilename","a.rdb"]`, "/srv/a.rdb"},
		{"redis", `"command":["redis-server","--save","","--port","1"]`, "cache"},
		{"redis", `"command":["redis-server","--save ''"]`, "cache"},
		{"redis", `"command":["sh","-c","cd /data\nexec redis-server \\\n --appendonly ${AOF}; echo --dir /x"],"environment":{"AOF":"yes"}`, logged},
		{"redis", `"environment":{"REDIS_ARGS":"--appendonly yes"}`, plain},
		{"redis/redis-stack-server", `"environment":{"REDIS_ARGS":"--appendonly yes"}`, logged},
		{"valkey/valkey", `"environment":{"VALKEY_EXTRA_FLAGS":"--appendonly yes"}`, logged},
		{"bitnami/redis", ``, "/bitnami/redis/data/appendonlydir"},
		{"bitnami/valkey", `"environment":{"VALKEY_AOF_ENABLED":"no","VALKEY_RDB_POLICY":"900#1"}`, "/bitnami/valkey/data/dump.rdb"},
		{"redis", `"command":["redis-server","/etc/redis/redis.conf"],` + mounted, "/my data/keys.rdb"},
		{"redis", `"command":["/etc/redis/redis.conf","--dir","/data"],` + mounted, "/data/keys.rdb"},
		{"redis", `"command":["redis-server","/main"],"configs":[{"source":"main"}]`, logged},
		{"redis", `"command":["redis-server","/a.conf"],"configs":[{"source":"inline","target":"/a.conf"}]`, logged},
		{"redis", `"command":["redis-cli","monitor"]`, "unknown"},
		{"postgres", ``, "unknown"},
	} {
		found := "unknown"
		switch storage := serviceOf(c.image, c.definition).RedisStorage(); {
		case storage == nil:
		case storage.IsCache():
			found = "cache"
		case storage.AppendOnly:
			found = storage.LogDir
		default:
			found = storage.Snapshot
		}
		require.Equal(t, c.want, found, "%s: %s", c.image, c.definition)
	}
	archived, _ := serviceOf("redis", `"command":["/etc/redis/redis.conf"],`+mounted).Archived("")
	require.Nil(t, archived.RedisStorage(), "the node has the contents")
}
