package runner

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestOwnersFollowTheProjectInPlace(t *testing.T) {
	need.Root(t)
	s := newSite(t)
	ownedBy := func(uid int) service {
		one := db("conf:/conf:ro", "conf/a=1", "data:/data")
		one.Definition[project.OwnersKey] = encode(map[string]project.Owner{"project/conf/a": {UID: uid, GID: 7, Perm: 0o640}, "project/data": {UID: uid, GID: 7, Perm: 0o700}})
		return newService(one.Service)
	}
	stat := func(name string) *syscall.Stat_t {
		info, err := os.Stat(s.path(name))
		require.NoError(t, err)
		return info.Sys().(*syscall.Stat_t)
	}
	describe := func(name string) string {
		return fmt.Sprintf("%d:%d %o", stat(name).Uid, stat(name).Gid, stat(name).Mode&0o777)
	}
	owners := func() string { return describe("conf/a") + ", " + describe("data") }

	s.run(ownedBy(1000))
	require.Equal(t, "1000:7 640, 1000:7 700", owners())
	mounted := stat("conf/a").Ino
	s.run(db("conf:/conf:ro", "conf/a=1", "data:/data"))
	require.Equal(t, "0:0 644, 0:0 755", owners())
	s.run(ownedBy(1001))
	require.Equal(t, "1001:7 640, 1001:7 700", owners())
	require.Equal(t, mounted, stat("conf/a").Ino)
	require.Equal(t, render(s.l, "", []service{ownedBy(1000)}), render(s.l, "", []service{ownedBy(1001)}), "the service would restart")

	colleagues := ownedBy(1001)
	colleagues.owners["project/data"] = project.Owner{UID: 1002, GID: 7, Perm: 0o755, Initial: true}
	s.run(colleagues)
	require.Equal(t, "1001:7 700", describe("data"))

	require.NoError(t, os.Chown(s.path("data"), 33, 33))
	s.run(ownedBy(1003))
	require.Equal(t, "33:33 700", describe("data"), "the service has chosen that")
	s.write("data/db", "rows")
	s.run(ownedBy(1000))
	require.Equal(t, "1000:7 640, 33:33 700", owners())
}
