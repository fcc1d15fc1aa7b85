package group

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestWhichImagesAreTakenUnattended(t *testing.T) {
	image := func(digest string, volumes ...string) project.Image {
		return project.Image{Name: "app:1", Pinned: "app:1@sha256:" + digest, Volumes: volumes}
	}
	web := project.Service{Name: "web", Images: []project.Image{image("old")}, Definition: map[string]json.RawMessage{"depends_on": []byte(`{"migrate": {}, "db": {}}`)}}
	last := tagCheck{}.after("failed", nil).after("new", errors.New("not stored"))
	takes := func(found project.Lookup, beside project.Service) bool {
		check, takes := last.next(web, found, web.WhyNotUnattended("shop", []project.Service{web, beside}), []string{"earlier"})
		require.Equal(t, takes || found.Image.Pinned == web.Images[0].Pinned, check.Report == "")
		return takes
	}
	db, fresh := project.Service{Name: "db", Data: []string{"rows"}}, project.Lookup{Image: image("new")}
	require.True(t, takes(fresh, db))
	for _, found := range []project.Lookup{{Image: image("old")}, {Image: image("failed")}, {Image: image("earlier")}, {Image: image("new", "/data")}, {Failure: "down"}} {
		require.False(t, takes(found, db), found)
	}
	for _, beside := range []project.Service{{Name: "migrate", Once: true}, {Name: "other", Once: true, Images: web.Images}, {Name: "worker", Data: db.Data, Images: web.Images}} {
		require.False(t, takes(fresh, beside), beside.Name)
	}
	front := project.Service{Name: "front", Images: []project.Image{{Name: "front:1", Pinned: "front:1"}}, Definition: map[string]json.RawMessage{"depends_on": []byte(`{"web": {}}`)}}
	require.Contains(t, front.WhyNotUnattended("shop", []project.Service{{Name: "migrate", Once: true}, web, front}), "the migration migrate")
	require.NotEmpty(t, db.WhyNotUnattended("shop", nil))
	require.Empty(t, db.WhyNotUnattended(project.ProxyGroup, nil))
}
