package oldsite

import (
	"context"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

// dockerWithFiles has a directory for each container.
const dockerWithFiles = `#!/bin/sh
case $1 in
diff) cd "${0%/*}/$2" && find . -type f | sed 's/^./A /' ;;
cp) file=${0%/*}/${2%%:*}${2#*:}; test -f "$file" && tar -c -C "${file%/*}" "${file##*/}" ;;
esac
`

func TestTheJournalOfTheLastWriterMovesIn(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, exec.CommandContext(t.Context(), "sh", "-c", `printf %s "$1" >"$0/docker"; chmod +x "$0/docker"`, dir, dockerWithFiles).Run())
	fsynctest.Write(t, dir, "web/app/shop.db-wal=commits web/elsewhere/shop.db-journal=other migrate/app/shop.db-wal=stale")
	file := Mount{Path: "/srv/shop.db", Target: "/app/shop.db", IsWritable: true}
	site := &Site{Host: "old", Containers: []Container{
		{ID: "migrate", Name: "migrate", Mounts: []Mount{file}, Exited: time.Unix(1, 0)},
		{ID: "web", Name: "web", Mounts: []Mount{file}, Exited: time.Unix(2, 0)},
	}}
	site.Login = func(ctx context.Context, words ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, words[0], words[1:]...)
		cmd.Env = []string{"PATH=" + dir + ":/usr/bin:/bin"}
		return cmd
	}
	h, use := &Hold{site: site}, Use{"web", file}
	copied := Match{Copies: []Copy{{Use: use}}}
	for _, isActive := range []bool{false, true} {
		site.Containers[1].IsActive = isActive
		found, err := h.Journals(t.Context(), copied)
		require.NoError(t, err)
		require.Equal(t, []transfer.SQLiteJournal{{Service: "web", Target: file.Target, Suffix: "-wal", Content: []byte("commits")}}, found)
	}
	_, err := h.Journals(t.Context(), Match{Shipped: []Use{use}})
	require.ErrorContains(t, err, "latest changes are in its container")

	site.Containers[0].IsActive = true
	_, err = h.Journals(t.Context(), copied)
	require.ErrorContains(t, err, "each have a journal of their own")
}
