package network

import (
	"net/netip"
	"path/filepath"
	"runtime"
	"testing"

	api "github.com/moby/moby/api/types/network"
	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestAPrivatePortKeepsItsNumber(t *testing.T) {
	need.Root(t)
	runtime.LockOSThread() // never unlocked, so that no other goroutine gets this thread
	newNamespace(t)
	raiseLink(t, "lo")
	db, err := bbolt.Open(filepath.Join(t.TempDir(), "db"), 0o600, nil)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	n := &Networks{db: db, restored: true, log: logrus.NewEntry(logrus.New())}
	boot := func() {
		require.NoError(t, db.View(func(tx *bbolt.Tx) (err error) {
			n.lasting, err = readLastingPorts(tx)
			return err
		}))
	}
	start := func(container string, want uint16) (stop func()) {
		t.Helper()
		p := &published{forward: forward{host: netip.AddrPortFrom(privateport.Address(), 0)}}
		require.NoError(t, n.reserveLasting([]*published{p}, container, api.MustParsePort("80/tcp")))
		require.Equal(t, want, p.host.Port(), container)
		t.Cleanup(p.close)
		return p.close
	}

	boot()
	start("shop", 62000)()
	start("blog", 62001)()
	start("shop", 62000)()
	boot()
	start("wiki", 62002)
	start("blog", 62001)

	t.Log("another program has taken a number")
	socket, _, err := reserve(false, privateport.Address(), 62000)
	require.NoError(t, err)
	start("shop", 62003)()
	require.NoError(t, socket.Close())
	boot()
	start("shop", 62003)

	t.Log("the range begins again, and skips what is in use")
	n.lasting.newest = privateport.LastChosen
	start("one", 62000)
	start("two", 62004)
}
