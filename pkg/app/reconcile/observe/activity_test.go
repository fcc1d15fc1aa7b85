package observe

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
)

func TestWhichSocketsMakeAServer(t *testing.T) {
	for line, isServer := range map[string]bool{
		"0: 00000000:1538 00000000:0000 0A":                                                 true,
		"0: 0B00007F:9C41 00000000:0000 0A":                                                 false, // the resolver
		"0: 020012AC:9C41 030012AC:1538 01":                                                 false, // a client
		"0: 00000000000000000000000000000000:0050 00000000000000000000000000000000:0000 0A": true,
		"0: 00000000000000000000000001000000:0050 00000000000000000000000000000000:0000 0A": false,
		"0: 0000000000000000FFFF00000100007F:0050 00000000000000000000000000000000:0000 0A": false,
	} {
		require.Equal(t, isServer, len(openPorts("sl local_address rem_address st\n"+line+"\n", tcpListens, "tcp")) > 0, line)
	}
	require.Equal(t, []string{"5432/tcp"}, openPorts("0: 00000000:1538 00000000:0000 0A\n1: 020012AC:1538 00000000:0000 0A\n", tcpListens, "tcp"))
	require.NotEmpty(t, listeningPaths("0000: 00000002 00000000 00010000 0001 01 4711 /run/php.sock\n"))
	require.Empty(t, listeningPaths("0000: 00000003 00000000 00000000 0001 03 4711 /run/php.sock\n"))
}

func TestWhichMountsHaveASocket(t *testing.T) {
	mounts := []spec.MountedPlace{{Target: "/run/postgresql"}, {Target: "/run/post"}, {Target: "/var/lib/postgresql"}}
	require.Equal(t, mounts[:1], withSockets(mounts, "0000: 00000002 00000000 00010000 0001 01 4711 /var/run/postgresql/.s.PGSQL.5432\n"))
}

func TestAWriteIsFoundByItsTime(t *testing.T) {
	dir, at := t.TempDir(), time.Unix(1e9, 0)
	require.NoError(t, os.WriteFile(dir+"/schema", nil, 0o600))
	require.NoError(t, os.Chtimes(dir+"/schema", at, at))
	for from, want := range map[time.Duration]bool{-time.Hour: false, -time.Second: true, time.Second: false} {
		require.Equal(t, want, Observer{}.WroteBetween([]string{t.TempDir(), dir}, at.Add(from), at.Add(from+time.Minute)), from)
	}
}
