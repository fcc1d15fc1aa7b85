package composefile

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestALookupTellsADroppedDigestFromAnOutage(t *testing.T) {
	repository, digest := publish(t)
	there, dropped, down := repository+":1@"+digest, repository+":1@sha256:"+strings.Repeat("0", 64), "127.0.0.1:1/app:1@"+digest
	request := project.LoadRequest{Pinned: map[string]project.Image{}, LookUpWithin: 5 * time.Second, OnlyDigests: true}
	for _, pinned := range []string{there, dropped, down} {
		request.Pinned[pinned] = project.Image{Pinned: pinned}
	}
	found := testReader(t, request).lookUpTags(t.Context())
	require.Empty(t, found[there].Failure)
	require.True(t, found[dropped].IsGone)
	require.NotEmpty(t, found[down].Failure)
	require.False(t, found[down].IsGone)
}

func TestARestoreKeepsAnImageWhoseTagIsGone(t *testing.T) {
	repository, digest := publish(t)
	running := project.Image{Name: repository + ":gone", Pinned: repository + ":gone@" + digest}
	file := filepath.Join(t.TempDir(), "compose.yaml")
	require.NoError(t, os.WriteFile(file, []byte("services: {web: {image: '"+running.Name+"'}}"), 0o600))
	request := project.LoadRequest{Files: []string{file}, Pinned: map[string]project.Image{running.Name: running}}
	_, err := testReader(t, request).load(t.Context(), io.Discard)
	require.ErrorContains(t, err, "cannot resolve the image")
	request.KeepsGone = true
	loaded, err := testReader(t, request).load(t.Context(), io.Discard)
	require.NoError(t, err)
	require.Equal(t, []project.Image{running}, loaded.Services[0].Images)
}
