package autoupdate

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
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

func TestAFailedLookupHasItsCause(t *testing.T) {
	web := project.Service{Name: "web", Images: []project.Image{{Name: "registry.test/app:1"}}, Hidden: []string{"hidden-canary"}}
	check, _ := nextCheck(catalog.TagCheck{}, web, project.Lookup{Failure: "hidden-canary: connection refused"}, "", nil)
	require.Equal(t, "the cluster cannot tell whether its tag has moved: registry.test/app:1: [redacted]: connection refused", check.Report)
	require.True(t, check.HasLookupFailed())
}
