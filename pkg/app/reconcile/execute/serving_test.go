package execute_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestASiteThatFailsItsHealthCheckTooGetsNoMoreTime(t *testing.T) {
	s := newStoryOn(t, secondDisk)
	s.page = func(*box) project.Status { return http.StatusOK }
	s.mustDeploy(app, func(d *definition) { d.domain = "shop.test" })
	s.page = func(b *box) project.Status { return map[int]project.Status{1: 200, 2: 500}[b.format()] }
	u, began := s.upgrade(func(f *file) { f[app].version, f[app].flaw = 2, sick }), s.now
	require.ErrorContains(t, u.try(t.Context()), "service app responds with 500")
	require.Less(t, s.now.Sub(began), timeout)
}
