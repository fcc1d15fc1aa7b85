package plan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhatARevisionHasChanged(t *testing.T) {
	running := func(name, digest string) Service {
		s := service("web", digest)
		s.Images = []project.Image{{Name: name, Pinned: name + "@sha256:" + digest}}
		return s
	}
	web := running("ghcr.io/acme/shop:1", "aa")
	secretive := service("web", "1", "environment", `{"A": "hunter2", "B": "", "C": "", "D": ""}`)
	for want, test := range map[string]struct{ before, after []Service }{
		"web: shop:1@aa, added":                   {nil, list(web)},
		"web: removed":                            {list(web), nil},
		"web: stopped":                            {list(web, migration("1")), list(web.stopped(), migration("1"))},
		"web: shop:1 -> shop:2":                   {list(web), list(running("ghcr.io/acme/shop:2", "bb"))},
		"web: shop:1@aa -> bb":                    {list(web), list(running("ghcr.io/acme/shop:1", "bb"))},
		"web: ghcr.io/acme/shop:1 -> acme/shop:1": {list(web), list(running("acme/shop:1", "bb"))},
		"web: environment.A, environment.B, environment.C and 1 more": {list(service("web", "1")), list(secretive)},
	} {
		changes := ChangesBetween(state("before", test.before...), state("after", test.after...))
		require.Len(t, changes, 1, want)
		require.Equal(t, want, changes[0].Text())
	}
	require.Equal(t, "web: shop:1@aa", ImagesOf(state("", web))[0].Text())
}
