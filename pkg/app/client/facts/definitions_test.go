package facts

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/internal/rewind"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAnEarlierImageNeedsItsVolumeWhereItWas(t *testing.T) {
	db := func(image, target string) project.Service {
		return project.Service{
			Name: "db", Data: []string{"the volume shop_data"}, Images: []project.Image{{Pinned: "postgres@sha256:" + image}},
			Definition: project.Definition{"volumes": fmt.Appendf(nil, `[{"type": "volume", "source": "data", "target": %q}]`, target)},
			Resources:  project.Resources{"volumes": {"data": []byte(`{"name": "shop_data"}`)}},
		}
	}
	check := func(now project.Service) error {
		r := restoration{Reader: &Reader{Catalog: &catalog.Catalog{}}, change: &Change{}, project: catalog.Project{Services: []project.Service{now}}, restored: []string{"db"}}
		return r.checkTargets(rewind.Services{{Service: db("17", "/pg/data")}})
	}
	require.ErrorContains(t, check(db("18", "/pg")), "had the volume shop_data at /pg/data; keep the present image with --data-only, or put that image and that mount into your file, and add --deploy")
	require.NoError(t, check(db("18", "/pg/data")))
	require.NoError(t, check(db("17", "/pg")), "its owner has moved the data")
}

// The registry has dropped the image that wrote the data, and the application has not come back in the recovery.
func TestARestoreWithPullKeepsTheImageOfTheFile(t *testing.T) {
	db := func(digest string) project.Service {
		return project.Service{Name: "db", Images: []project.Image{{Name: "db:1", Pinned: "db:1@sha256:" + digest}}}
	}
	manifest := project.Manifest{Services: []project.Entry{{Placement: project.Placement{Name: "db"}, DefinitionID: "part"}}}
	written := &transfer.Definition{Revision: 3, Manifest: manifest, Services: []project.Service{db("dropped")}}
	from := source{Snapshot: transfer.Snapshot{Group: "shop"}, service: "db", isForeign: true, written: written}
	r := restoration{
		Reader: &Reader{Catalog: &catalog.Catalog{Cache: &records.Cache{}}}, change: &Change{}, group: "shop", restored: []string{"db"},
		file: catalog.Draft{Text: manifest.Encode()}, project: catalog.Project{Manifest: manifest, Services: []project.Service{db("today")}},
	}
	r.change.Intent.Source.Pull = true
	require.NoError(t, r.chooseDefinitions(t.Context(), []source{from}))
	require.Equal(t, []project.Service{db("today")}, r.project.Services)
	require.Equal(t, []string{"shop: the services get the definitions of the file"}, r.change.Notes)
	require.Empty(t, r.skips, "the migrations bring the data up to that image")
}
