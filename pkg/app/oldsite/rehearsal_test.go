package oldsite

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func TestOnlyTheOwnPlacesWithoutACopyAreEmptied(t *testing.T) {
	web := wanted("web", "shop_copied:/copied", "shop_new:/new", ":/anonymous", "./cache:/cache", "./code:/code", "/srv/media:/media", "common:/common", "shop_external:/external")
	web.Files = []project.File{{Path: "project/code/index.php"}}
	for key, volume := range map[string]string{
		"shop_copied": `{"name": "shop_copied"}`, "shop_new": `{"name": "shop_new"}`, "common": `{"name": "common"}`, "shop_external": `{"name": "shop_external", "external": true}`,
	} {
		projecttest.SetVolume(&web, key, []byte(volume))
	}
	m := Match{Copies: []Copy{{Place: "the volume shop_copied"}}}
	var targets []string
	for _, mount := range m.Uncopied("shop", []project.Service{web, wanted("cron", "./cache:/same")}) {
		require.True(t, mount.StartsEmpty)
		targets = append(targets, mount.Target)
	}
	require.Equal(t, []string{"/new", "/anonymous", "/cache"}, targets)
}
