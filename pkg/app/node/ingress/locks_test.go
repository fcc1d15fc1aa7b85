package ingress

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhichRoutesALockCovers(t *testing.T) {
	locked := project.Route{Host: "shop.test", Service: "web", NeedsLogin: true}
	revisions := []revision{{rollout.Revision{Routes: []project.Route{locked}}, "shop"}}
	for name, c := range map[string]struct {
		group string
		route project.Route
		want  bool
	}{
		"its own lock":     {"blog", locked, true},
		"the same name":    {"shop", project.Route{Host: "shop.test", Service: "front"}, true},
		"the same service": {"shop", project.Route{Host: "www.test", Service: "web"}, true},
		"another site":     {"shop", project.Route{Host: "www.test", Service: "front"}, false},
		"another group":    {"blog", project.Route{Host: "blog.test", Service: "web"}, false},
	} {
		_, isLocked := lockOf(revisions, c.group, c.route)
		require.Equal(t, c.want, isLocked, name)
	}
}

func TestAHashNeedsItsCostAndItsLength(t *testing.T) {
	digits := strings.Repeat("a", 53)
	require.True(t, isHash("$2a$10$"+digits))
	require.False(t, isHash(digits))
	require.False(t, isHash("$2a$10$"+digits[1:]))
}
