package autoupdate

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhichImagesAreTakenUnattended(t *testing.T) {
	image := func(digest string, volumes ...string) project.Image {
		return project.Image{Name: "app:1", Pinned: "app:1@sha256:" + digest, Volumes: volumes}
	}
	web := project.Service{Name: "web", Images: []project.Image{image("old")}, Definition: project.Definition{"depends_on": []byte(`{"migrate": {}, "db": {}}`)}}
	last := afterAttempt(afterAttempt(catalog.TagCheck{}, nil, "failed", "its content"), errors.New("not stored"), "new")
	last = afterAttempt(last, errTooEarly, "new")
	takes := func(found project.Lookup, beside project.Service) bool {
		check, takes := nextCheck(last, web, found, web.WhyNewImageIsIrreversible("shop", []project.Service{web, beside}), []string{"earlier"})
		require.Equal(t, takes || found.Image.Pinned == web.Images[0].Pinned, check.Report == "")
		return takes
	}
	db, fresh := project.Service{Name: "db", Data: []string{"rows"}}, project.Lookup{Image: image("new")}
	require.True(t, takes(fresh, db))
	for _, found := range []project.Lookup{{Image: image("old")}, {Image: image("failed")}, {Image: image("another index"), Content: "its content"},
		{Image: image("earlier")}, {Image: image("new", "/data")}, {Failure: "down"}} {
		require.False(t, takes(found, db), found)
	}
	for _, beside := range []project.Service{{Name: "migrate", Once: true}, {Name: "other", Once: true, Images: web.Images}, {Name: "worker", Data: db.Data, Images: web.Images}} {
		require.False(t, takes(fresh, beside), beside.Name)
	}
	front := project.Service{Name: "front", Images: []project.Image{{Name: "front:1", Pinned: "front:1"}}, Definition: project.Definition{"depends_on": []byte(`{"web": {}}`)}}
	require.Contains(t, front.WhyNewImageIsIrreversible("shop", []project.Service{{Name: "migrate", Once: true}, web, front}), "the migration migrate")
	require.NotEmpty(t, db.WhyNewImageIsIrreversible("shop", nil))
	require.Empty(t, db.WhyNewImageIsIrreversible(project.ProxyGroup, nil))
}

func TestAFailedUpdateHasOneWarningThatOutlastsTheCoordinator(t *testing.T) {
	store, now := storetest.Start(t).Client(), time.Now()
	put := func(key, value string) {
		_, err := store.Put(t.Context(), key, value)
		require.NoError(t, err)
	}
	web := project.Service{
		Name: "web", Images: []project.Image{{Name: "app:1", Pinned: "app:1@sha256:old"}},
		AutoUpdate: "0 0 * * *",
	}
	checks, err := json.Marshal(map[string]catalog.TagCheck{"web": {At: now, Digest: "old", Report: notTriedAgain}})
	require.NoError(t, err)
	put(string(catalog.TagChecks.At("shop")), string(checks))
	warnings := func(coordinator string, state rollout.Rollout) map[string]string {
		put(layout.Coordinator, coordinator)
		put(layout.GroupRollouts+"shop", records.Encode(state))
		u := autoUpdater{store: store, replica: Replica{Name: "a"}, projects: map[string][]project.Service{"one": {web}}}
		require.NoError(t, u.round(t.Context(), now))
		m, err := records.Load(t.Context(), store, false)
		require.NoError(t, err)
		return m.Warnings["shop"]
	}
	done := rollout.Rollout{Stable: rollout.Revision{Digest: "one"}, Phase: rollout.Done}
	failed := rollout.Rollout{Stable: done.Stable, Target: rollout.Revision{Note: autoUpdateNote + "api, web"}, Phase: rollout.Reverted}
	require.Empty(t, warnings("a", failed), "the rollout has a warning")
	require.Contains(t, warnings("a", done), "image web")
	require.Contains(t, warnings("b", done), "image web")
	web.Images[0].Pinned = "app:1@sha256:new"
	put(layout.Recovery, `{"rehearsal": true}`)
	require.Contains(t, warnings("a", done), "image web", "a rehearsal looks at no tag")
	put(layout.Recovery, `{}`)
	require.Empty(t, warnings("a", done))
}

func TestAFailedLookupHasItsCause(t *testing.T) {
	web := project.Service{Name: "web", Images: []project.Image{{Name: "registry.test/app:1"}}, Hidden: []string{"hidden-canary"}}
	check, _ := nextCheck(catalog.TagCheck{}, web, project.Lookup{Failure: "hidden-canary: connection refused"}, "", nil)
	require.Equal(t, "the cluster cannot tell whether its tag has moved: registry.test/app:1: [redacted]: connection refused", check.Report)
	require.True(t, check.HasLookupFailed())
}
