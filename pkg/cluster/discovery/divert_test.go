package discovery

import (
	"os"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func inGroup(group string, more func(*container.Config, *container.HostConfig)) func(*container.Config, *container.HostConfig) {
	return func(c *container.Config, h *container.HostConfig) {
		c.Labels[project.GroupLabel] = group
		if more != nil {
			more(c, h)
		}
	}
}

func TestDivertedServicesComeBackByThemselves(t *testing.T) {
	n := newNode(t)
	b := newBoxd(n)
	b.create("web", 8001, inGroup("shop", nil))
	b.create("other", 8002, inGroup("blog", nil))
	n.awaitServices("other:8002 web:8001")
	require.NoError(t, drainer.Client{Root: string(n.root)}.Divert(t.Context(), "shop"))
	n.awaitServices("other:8002")
	n.awaitServices("other:8002 web:8001")
}

// Otherwise the proxy would have nowhere to send its requests when the application opens.
func TestAClosedServiceIsRegisteredAsSoonAsItWorks(t *testing.T) {
	n := newNode(t)
	t.Setenv("COREBOX_ROOT", string(n.root))
	shop := projectdir.Local{Root: string(n.root), Group: "shop"}
	require.NoError(t, os.MkdirAll(shop.Path(), 0o755))
	require.NoError(t, entrance.Write(shop, entrance.Closed))
	b := newBoxd(n)
	b.create("patient", 8001, inGroup("blog", healthcheck(time.Hour)))
	b.create("checked", 8002, inGroup("shop", healthcheck(time.Hour)))
	b.create("web", 8003, inGroup("shop", nil))
	n.awaitServices("checked:8002 web:8003")
}
