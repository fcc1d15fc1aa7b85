package observe

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
)

func TestWhichBindMountsAreData(t *testing.T) {
	for source, isData := range map[string]bool{
		"/srv/db": true, "/etc/no-such-keys": true, "/tmp/var/lib/corebox/compose/shop/files/project/data": true,
		"/etc/passwd": false, "/etc": false, "/": false, "/var/run/docker.sock": false, "/var/log/shop": false, "/usr/share": false,
	} {
		require.Equal(t, isData, !isSystem(spec.Place{Source: source, Path: source}), source)
	}
	require.True(t, isSystem(spec.Place{Source: "/etc/no-such-keys", Path: "/etc/no-such-keys", ReadOnly: true}))
}
