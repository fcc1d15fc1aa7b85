package execute_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// broken is the setting of a definition whose site responds with 500.
const broken = 500

// newSite returns a story in which one container of web serves a domain, and which has no migration.
func newSite(t *testing.T, order spec.Order) story {
	s := newStory(t)
	s.page = func(*box) project.Status { return http.StatusOK }
	s.mustDeploy(migrate, func(d *definition) { d.name = "" })
	s.mustDeploy(web, func(d *definition) { d.domain, d.replicas, d.order = "shop.test", 1, order })
	s.page = func(b *box) project.Status {
		if b.setting == broken {
			return http.StatusInternalServerError
		}
		return http.StatusFound
	}
	return s
}

func (s story) tryEdit(role int, edit func(*definition)) error {
	_, request := s.next(role, edit)
	return s.try(s.t.Context(), request)
}

func breakSetting(d *definition) { d.setting = broken }

func breakImage(d *definition) { d.setting, d.version = broken, d.version+1 }

func TestTheOldContainerStaysWhileItAnswersAndTheNewOneDoesNot(t *testing.T) {
	for _, edit := range []func(*definition){breakSetting, breakImage} {
		s := newSite(t, spec.StartFirst)
		old, began := s.of("web")[0].start, s.now
		require.ErrorContains(t, s.tryEdit(web, edit), "service web responds with 500 for https://shop.test, which answered before")
		require.GreaterOrEqual(t, s.now.Sub(began), timeout)
		_, err := s.goBack()
		require.NoError(t, err)
		require.Len(t, s.of("web"), 1)
		require.Equal(t, old, s.of("web")[0].start)
	}
}

func TestASlowSiteGetsTheWholeTimeout(t *testing.T) {
	s := newSite(t, spec.StartFirst)
	old, ready := s.of("web")[0].ID, s.now.Add(timeout*3/4)
	s.page = func(b *box) project.Status {
		if b.ID != old && s.now.Before(ready) {
			require.True(t, s.find(old).runs())
			return project.NoResponse
		}
		return http.StatusUnauthorized
	}
	s.mustDeploy(web, func(d *definition) { d.setting++ })
	require.Nil(t, s.find(old))
}

func TestABadResponseFailsATrialThatCannotHaveChangedData(t *testing.T) {
	require.ErrorContains(t, newSite(t, spec.AtOnce).tryEdit(web, breakSetting), "responds with 500")

	s := newSite(t, spec.AtOnce)
	s.page = func(*box) project.Status {
		if s.of("db")[0].setting == broken {
			return http.StatusBadGateway
		}
		return http.StatusOK
	}
	require.ErrorContains(t, s.tryEdit(db, breakSetting), "service web responds with 502")
}

func TestABadResponseRevertsNothingAfterANewImage(t *testing.T) {
	newSite(t, spec.AtOnce).mustDeploy(web, breakImage)

	s := newSite(t, spec.AtOnce) // another node has the new image
	_, request := s.next(web, breakSetting)
	request.Services[0].Limits.MayChangeData = true
	require.NoError(t, s.try(t.Context(), request))

	s = newSite(t, spec.StartFirst) // its migration breaks the old container too
	began := s.now
	s.page = func(*box) project.Status {
		if s.of("web")[0].setting == broken {
			return http.StatusInternalServerError
		}
		return http.StatusOK
	}
	s.mustDeploy(web, breakImage)
	require.Less(t, s.now.Sub(began), time.Minute)
	require.Len(t, s.of("web"), 1)
}

func TestASiteThatFailsAlreadyHoldsUpNoDeploy(t *testing.T) {
	s := newSite(t, spec.StartFirst)
	s.page = func(*box) project.Status { return http.StatusServiceUnavailable }
	s.mustDeploy(web, func(d *definition) { d.setting++ })
}

func TestASiteWithSlowPagesKeepsItsOldContainer(t *testing.T) {
	s := newSite(t, spec.StartFirst)
	s.pageTime = 5 * time.Second
	require.ErrorContains(t, s.tryEdit(web, breakImage), "which answered before")
}

func TestATrialNotesThatTheSiteOfTheLastImagesWasDown(t *testing.T) {
	s := newSite(t, spec.AtOnce)
	s.mustDeploy(web, breakImage)
	s.mustDeploy(web, breakImage)
	var down []bool
	for _, d := range s.record.Images {
		down = append(down, d.WasDown)
	}
	require.Equal(t, []bool{false, true, false}, down[len(down)-3:])
}
