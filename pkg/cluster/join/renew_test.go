package join

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"testing"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// A response to a request that `nodectl join` has overtaken may expel the node, so it must not count.
func TestRenewDiscardsAnOvertakenRequest(t *testing.T) {
	for name, overtake := range map[string]func(Host) error{
		"a new key":  func(h Host) error { return h.remove(local.KeyFile) },
		"a next key": func(h Host) error { _, err := h.keyIn(local.NextKeyFile); return err },
		"a move": func(h Host) error {
			var s local.State
			s.Node.Moves++
			return h.save(s)
		},
	} {
		h := Host{Root: local.Root(t.TempDir()), Log: logrus.NewEntry(logrus.New())}
		if _, err := h.key(); err != nil {
			t.Fatal(err)
		}
		if err := h.save(local.State{}); err != nil {
			t.Fatal(err)
		}
		peer := fmt.Sprintf("127.%d.%d.%d", 1+rand.N(254), rand.N(256), 1+rand.N(254))
		listener, err := net.Listen("tcp", joinPort(peer))
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() {
			conn, err := listener.Accept()
			if err != nil {
				done <- err
				return
			}
			err = overtake(h)
			done <- errors.Join(err, conn.Close(), listener.Close())
		}()
		if err := h.Renew(t.Context(), local.State{}, []string{peer}); !errors.Is(err, errOvertaken) {
			t.Fatalf("%s: got %v", name, err)
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
}
