package blobserver

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestANodeGetsTheSavedImagesOfItsOwnServices(t *testing.T) {
	f := newServerFleet(t)
	f.put(layout.Nodes+callertest.Name, fmt.Sprintf(`{"name": %q, "id": %q}`, callertest.Name, callertest.ID))
	f.put(layout.BackupsAccess, `{"repository": "s3:all"}`)
	own, lost, other := project.Image{Pinned: "own"}, project.Image{Pinned: "lost"}, project.Image{Pinned: "other"}
	elsewhere := project.Placement{Name: "db", Constraints: f.selector("role=db")}
	r := f.revision(1, "", project.Entry{DefinitionID: definitionID(1)}, project.Entry{DefinitionID: definitionID(2), Placement: elsewhere})
	f.put(layout.GroupRollouts+"shop", encode(rollout.Rollout{Stable: r, Target: r}))
	for id, images := range map[int][]project.Image{1: {own, lost}, 2: {other}} {
		plain, err := json.Marshal(project.Service{Images: images})
		require.NoError(t, err)
		f.put(string(keys.Definition("shop", definitionID(id))), string(project.Pack(plain)))
	}
	write := func(content string) string {
		digest := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
		require.NoError(t, blobstore.Write(f.server.blobs().File("shop", digest), digest, strings.NewReader(content)))
		return digest
	}
	layer, foreign, searches := write("layer"), write("of another service"), 0
	f.server.Call = func(_ context.Context, r transfer.Request) (transfer.Reply, error) {
		searches++
		if key := r.Blobs["shop"][0]; key == savedcluster.ImageKey("shop", own) {
			return transfer.Reply{}, f.server.blobs().AddImage("shop", savedcluster.Image{Key: key, Blobs: []project.Blob{{Digest: layer}}})
		}
		return transfer.Reply{}, nil
	}
	node := f.as(layout.Node)
	pathOf := func(i project.Image) string { return blobstore.ImagePath("shop", savedcluster.ImageKey("shop", i)) }

	require.NotContains(t, f.ask(node, http.MethodGet, pathOf(own), "").Body.String(), layer)
	for range 2 {
		require.Contains(t, f.ask(node, http.MethodPost, pathOf(own), "").Body.String(), layer)
		require.NotContains(t, f.ask(node, http.MethodPost, pathOf(lost), "").Body.String(), layer)
	}
	require.Equal(t, 2, searches, "one for each image")
	require.Equal(t, "layer", f.ask(node, http.MethodGet, pathOf(own)+"/"+layer, "").Body.String())
	require.Equal(t, http.StatusNotFound, f.ask(node, http.MethodGet, pathOf(own)+"/"+foreign, "").Code)
	require.Equal(t, http.StatusForbidden, f.ask(node, http.MethodPost, pathOf(other), "").Code)
	require.Equal(t, http.StatusForbidden, f.ask(f.deployer("ci", true), http.MethodGet, pathOf(own), "").Code)
	require.Equal(t, http.StatusBadRequest, f.ask(node, http.MethodPut, pathOf(own), "").Code)
	require.Equal(t, http.StatusBadRequest, f.ask(node, http.MethodGet, blobstore.ImagePath("-", savedcluster.ImageKey("-", own)), "").Code)

	claim, err := json.Marshal(transfer.Claim{Blobs: map[string][]string{callertest.Name: {savedcluster.ImageKey("shop", other)}}})
	require.NoError(t, err)
	f.put(string(transfer.Claims.At("shop")), string(claim))
	require.Equal(t, http.StatusOK, f.ask(node, http.MethodGet, pathOf(other), "").Code, "a move expects it there")
}

func TestALabelOfItsOwnGetsANodeNoPrivateImage(t *testing.T) {
	for name, c := range map[string]struct {
		isPrivate bool
		login     string
		want      int
	}{
		"a public image":     {false, "", http.StatusOK},
		"a private service":  {true, "", http.StatusForbidden},
		"a registry's login": {false, "secret", http.StatusForbidden},
	} {
		f, image := newServerFleet(t), project.Image{Pinned: "db"}
		f.put(layout.Nodes+callertest.Name, fmt.Sprintf(`{"name": %q, "id": %q, "labels": {"db": ""}}`, callertest.Name, callertest.ID))
		r := f.revision(1, "db", project.Entry{DefinitionID: definitionID(1), Private: c.isPrivate})
		f.put(layout.GroupRollouts+"shop", encode(rollout.Rollout{Stable: r, Target: r}))
		plain, err := json.Marshal(project.Service{Images: []project.Image{image}, RegistryAuth: c.login})
		require.NoError(t, err)
		f.put(string(keys.Definition("shop", definitionID(1))), string(project.Pack(plain)))
		require.Equal(t, c.want, f.ask(f.as(layout.Node), http.MethodGet, blobstore.ImagePath("shop", savedcluster.ImageKey("shop", image)), "").Code, name)
	}
}
