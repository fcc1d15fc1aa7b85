package appstatus

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTheWorstLossHasAVolumeThatIsOnlyRead(t *testing.T) {
	const name = "the volume photos"
	loss := func(volume project.Resource, isBorrowed bool) *Loss {
		web := project.Service{Name: "web", Data: []string{name}}.WithVolume("photos", volume)
		web = web.WithVolumeEntries([]project.VolumeEntry{{Type: "volume", Source: "photos", Target: "/photos", ReadOnly: true}})
		data := Data{Stored: project.Stored{Name: name, Services: []string{"web"}, IsBorrowed: isBorrowed}}
		return Application{Data: []Data{data}, coverage: catalog.Project{Services: []project.Service{web}}.Coverage()}.worstLoss(time.Now(), false)
	}
	require.Equal(t, &Loss{Unsaved: []string{name}}, loss(project.Resource{Name: "photos"}, false))
	require.Equal(t, &Loss{Unsaved: []string{name}}, loss(project.Resource{Name: "photos", External: true}, false))
	require.Nil(t, loss(project.Resource{Name: "photos", External: true}, true), "its own application reports it")
	require.Nil(t, loss(project.Resource{Name: "photos", Options: map[string]string{"o": "bind", "device": "/mnt"}}, false))
}
