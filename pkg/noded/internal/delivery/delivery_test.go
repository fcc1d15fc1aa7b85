package delivery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
)

// A host records restarts.
type host struct {
	t         *testing.T
	files     files
	broken    string // a unit or container
	restarted []string
}

func newHost(t *testing.T) *host { return &host{t: t, files: files{local.Root(t.TempDir())}} }

func (h *host) RestartUnit(_ context.Context, name string) error {
	h.restarted = append(h.restarted, name)
	if name == h.broken {
		return errors.New("it is broken")
	}
	return nil
}

func (h *host) RestartContainer(ctx context.Context, name string) error {
	return h.RestartUnit(ctx, "container-"+name)
}

// deliver runs one round with a new Follower, as after a restart of noded, and checks the versions
// that it reports, what it restarts, and its problem.
func (h *host) deliver(want string, secrets ...secret.Secret) {
	h.t.Helper()
	h.restarted = nil
	f := Follower{Root: h.files.root, Restarter: h, Log: storetest.Quiet()}
	f.Fetch = func(context.Context, map[string]string) ([]secret.Secret, error) { return secrets, nil }
	versions, problem := f.apply(h.t.Context(), plan{})
	if got := fmt.Sprint(versions, h.restarted, problem); !strings.HasPrefix(got, want) {
		h.t.Errorf("got %s\nwant %s", got, want)
	}
}

func (h *host) expect(name, want string) {
	h.t.Helper()
	if got, err := os.ReadFile(h.files.valuePath(name)); string(got) != want {
		h.t.Errorf("%s is %q, %v; want %q", name, got, err, want)
	}
}

func version(name, version, value string, units ...string) secret.Secret {
	return secret.Secret{Value: []byte(value), Spec: secret.Spec{Name: name, Version: version, Mode: 0o400, Restart: secret.Users{Units: units}}}
}

func TestUsersRestartOnceForEachChange(t *testing.T) {
	h := newHost(t)
	key := version("key", "k1", "\x00\xff\r\n", "web")
	key.Restart.Containers = []string{"proxy"}
	h.deliver("map[c1:true k1:true] [web container-proxy] <nil>", version("cert", "c1", "one", "web"), key)
	h.expect("key", "\x00\xff\r\n")
	h.deliver("map[c1:true k1:true] [] <nil>")
	h.deliver("map[c2:true k1:true] [] <nil>", version("cert", "c2", "one", "web", "mail")) // only its settings differ
	h.deliver("map[c3:true k1:true] [web] <nil>", version("cert", "c3", "two", "web"))
	key.Version, key.Mode = "k2", 0o440
	h.deliver("map[c3:true k2:true] [web container-proxy] <nil>", key)
}

func TestAFailedRestartStaysOwed(t *testing.T) {
	h := newHost(t)
	h.broken = "a"
	h.deliver("map[1:false] [a b] db: cannot restart the unit a: it is broken", version("db", "1", "one", "a", "b"))
	h.deliver("map[1:false] [a] db: cannot restart")
	h.deliver("map[2:false] [a] db: cannot restart", version("db", "2", "one", "a", "b"))
	h.deliver("map[3:true] [] <nil>", version("db", "3", "one", "b"))
}

func TestABadSecretKeepsTheOldValueAndHoldsUpNoOther(t *testing.T) {
	h := newHost(t)
	h.deliver("map[1:true] [a] <nil>", version("db", "1", "one", "a"))
	bad := version("db", "2", "two", "a")
	bad.Owner = "nobody-here"
	h.deliver("map[1:true 2:false w:true] [] cannot write db: cannot find the owner", bad, version("web", "w", "other"))
	h.expect("db", "one")
	h.deliver("map[1:true e:false w:true] [] cannot write ../escape: invalid name", version("../escape", "e", "x"))
}

func TestWhatIsInTheWay(t *testing.T) {
	h := newHost(t)
	// boxd makes the source of a bind mount.
	require.NoError(t, os.MkdirAll(h.files.valuePath("db")+"/inside", 0o755))
	h.deliver("map[1:false] [] cannot write db", version("db", "1", "one", "a"))
	require.NoError(t, os.Remove(h.files.valuePath("db")+"/inside"))
	h.deliver("map[1:true] [a] <nil>", version("db", "1", "one", "a"))
	h.expect("db", "one")

	require.NoError(t, os.Remove(h.files.valuePath("db")))
	h.deliver("map[] [] <nil>")
	require.NoError(t, os.WriteFile(h.files.stagedPath("db"), []byte("left by a crash"), 0o600))
	require.NoError(t, h.files.remove("db"))
	for _, dir := range []string{local.SecretsDir, local.SecretStateDir} {
		if left, err := os.ReadDir(h.files.root.Path(dir)); len(left) > 0 || err != nil {
			t.Errorf("%s has %v, %v", dir, left, err)
		}
	}
}

func TestRestartUnit(t *testing.T) {
	dir := t.TempDir()
	script := "#!/bin/sh\nif [ $1 = show ]; then echo $STATE; else echo \"$*\" >>$LOG; fi\n"
	require.NoError(t, os.WriteFile(dir+"/systemctl", []byte(script), 0o755))
	t.Setenv("PATH", dir)
	for state, want := range map[string][]string{
		"inactive":   nil, // also a unit that does not exist
		"active":     {"try-restart db"},
		"activating": {"try-restart --no-block db"},
		"failed":     {"reset-failed db", "restart db"},
	} {
		t.Setenv("STATE", state)
		t.Setenv("LOG", dir+"/"+state)
		require.NoError(t, System{}.RestartUnit(t.Context(), "db"))
		log, _ := os.ReadFile(dir + "/" + state)
		if got := strings.FieldsFunc(string(log), func(r rune) bool { return r == '\n' }); !slices.Equal(got, want) {
			t.Errorf("%s: %q", state, got)
		}
	}
}
