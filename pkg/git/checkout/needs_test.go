package checkout

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/standin"
	"github.com/corebox-os/corebox/pkg/testbed/gittest"
)

func TestOnlyTheLargeFilesThatAGroupNeedsAreFetched(t *testing.T) {
	git := gittest.New(t)
	git.Git("config", "uploadpack.allowFilter", "true")
	padding := strings.Repeat("\n", 64<<10)
	git.Write("fleet/shop/compose.yaml", "include: [../../shared/large.yaml]\nservices:\n  web:\n    volumes:\n      - ./web site:/srv\n      - /:/host\n# ../../shared/noted\n")
	git.Write("fleet/Taskfile.yml", "tasks: {all: {dir: .}}")
	git.Write("fleet/base.bu", "variant: fcos\nstorage: {files: [{contents: {local: base.bin}}]}")
	git.Write("shared/large.yaml", "services: {db: {env_file: db.vars}}"+padding)
	git.Write("apps/wiki/compose.yaml", "services: {wiki: {volumes: ['${FROM_A_SECRET}:/srv']}}")
	git.Write("elsewhere/compose.yaml", "services: {other: {volumes: ['.:/srv']}}")
	git.Write(".gitattributes", padding+"*.bin ident")
	needed := []string{"fleet/base.bin", "fleet/shop/web site/deep/video", "shared/db.vars", "shared/linked", "shared/noted", "apps/wiki/any"}
	unneeded := []string{"docs/screenshot.png", "fleet/logo.png", "fleet/shop/screenshot.png", "shared/other", "elsewhere/data"}
	for _, name := range slices.Concat(needed, unneeded) {
		git.Write(name, name+"$Id$"+padding)
	}
	require.NoError(t, os.Symlink("../apps/wiki", filepath.Join(git.Dir, "fleet/wiki")))
	require.NoError(t, os.Symlink("../../../shared/linked", filepath.Join(git.Dir, "fleet/shop/web site/link")))
	require.NoError(t, os.Symlink("..", filepath.Join(git.Dir, "apps/wiki/up")))
	git.Commit("first")

	backend := git.Handler(token)
	version0 := http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		request.Header.Del("Git-Protocol")
		backend.ServeHTTP(w, request)
	})
	for server, r := range map[string]remote.Repository{"version 2": overHTTPS(t, backend), "version 0": overHTTPS(t, version0), "no single files": overSSH(t, git)} {
		r.Settings.Path = "fleet"
		reply, dir := fetch(t, r)
		require.Empty(t, reply.Failure, server)
		read := func(name string) string {
			text, err := os.ReadFile(filepath.Join(dir, name))
			require.NoError(t, err)
			return strings.TrimSuffix(string(text), padding)
		}
		assert.Contains(t, read(needed[0]), "$Id: ", server)
		for _, name := range needed[1:] {
			assert.Equal(t, name+"$Id$", read(name), server)
		}
		for _, name := range unneeded {
			refusal := standin.CheckContent([]byte(read(name)))
			assert.ErrorIs(t, refusal, standin.ErrPointer, "%s: %s", server, name)
			assert.ErrorContains(t, refusal, "was not fetched")
		}
	}
}
