package project

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatAServiceRuns(t *testing.T) {
	old := Service{Images: []Image{{Name: "app:1", Pinned: "app:1@sha256:1"}}, Files: []File{{Path: "project/1.sql", Data: []byte("a")}}}
	edited := func(edit func(*Service)) Service {
		s := old
		edit(&s)
		return s
	}
	archived, _ := old.Archived("salt")
	for name, test := range map[string]struct {
		next   Service
		isLike bool
	}{
		"another tag of the image": {old.WithImage(Image{Name: "app:stable", Pinned: "app:stable@sha256:1"}), true},
		"a port":                   {old.with("ports", []byte(`[{"target":80}]`)), true},
		"a health check":           {old.with("healthcheck", []byte(`{"retries":3}`)), true},
		"a stop":                   {old.Stop(), true},
		"its files in an archive":  {archived, true},
		"an image":                 {old.WithImage(Image{Name: "app:1", Pinned: "app:1@sha256:2"}), false},
		"a command":                {old.with("command", []byte(`["--appendonly"]`)), false},
		"an entrypoint":            {old.with("entrypoint", []byte(`["migrate"]`)), false},
		"a variable":               {old.with("environment", []byte(`{"A":"1"}`)), false},
		"a hook":                   {old.with("pre_start", []byte(`[{"command":["migrate"]}]`)), false},
		"a mount":                  {old.with("volumes", []byte(`[{"source":"/srv/migrations"}]`)), false},
		"a file's content":         {edited(func(s *Service) { s.Files = []File{{Path: "project/1.sql", Data: []byte("b")}} }), false},
		"no file":                  {edited(func(s *Service) { s.Files = nil }), false},
		"a secret's value":         {edited(func(s *Service) { s.Variables = map[string]string{"KEY": "2"} }), false},
		"an inline config":         {edited(func(s *Service) { s.Resources = map[string]object{"configs": {"c": []byte(`{}`)}} }), false},
	} {
		require.Equal(t, test.isLike, old.RunsLike(test.next), name)
		require.Equal(t, test.isLike, test.next.RunsLike(old), name)
	}
}
