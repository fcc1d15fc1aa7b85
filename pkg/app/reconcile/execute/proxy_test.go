package execute_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAFailedImageOfTheProxyIsTakenBackAlthoughItHasWritten(t *testing.T) {
	for group, want := range map[string]int{project.ProxyGroup: 1, "shop": 2} {
		for _, defect := range []flaw{crashes, sick} {
			s := newStory(t)
			s.mustDeploy(migrate, func(d *definition) { d.name = "" })
			s.group = group
			_, request := s.next(app, func(d *definition) { d.version, d.flaw = 2, defect })
			for i := range request.Services { // as in an auto-update
				request.Services[i].Limits.MustBeReversible = group == project.ProxyGroup
			}
			require.NoError(t, s.preview(request).Refusal())
			require.Error(t, s.try(t.Context(), request))

			data := s.disk[s.of("app")[0].location()]
			require.Equal(t, 2, data.format, "the new image has written")
			data.format, s.of("app")[0].workEnds = 1, s.now // only a stamp, which the node cannot tell from a conversion
			_, _ = s.goBack()                               // what runs afterwards counts
			require.Equal(t, want, s.of("app")[0].format(), group)
			if group == project.ProxyGroup {
				require.True(t, s.works(s.of("app")[0]))
			}
		}
	}
}
