package takeover

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// serveAsNode shows a node's certificate, and more.
func serveAsNode(t *testing.T, ca *pki.CA, more ...[]byte) netip.AddrPort {
	text, err := ca.IssuePair(pki.Subject{Name: "web", Role: layout.Replica, Host: "web", Address: netip.MustParseAddr("192.0.2.5")}, time.Now(), time.Hour)
	require.NoError(t, err)
	pair, err := tls.X509KeyPair([]byte(text), []byte(text))
	require.NoError(t, err)
	pair.Certificate = append(pair.Certificate, more...)
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	t.Cleanup(server.Close)
	return netip.MustParseAddrPort(server.Listener.Addr().String())
}

func TestAFormerClusterIsKnownByItsCA(t *testing.T) {
	old, err := pki.NewCA(nil)
	require.NoError(t, err)
	other, err := pki.NewCA(nil)
	require.NoError(t, err)
	rotated, err := pki.NewCA(old)
	require.NoError(t, err)
	answering := func(port netip.AddrPort) []netip.Addr {
		return Former{CAs: pki.Encode(old.Cert), Ports: []netip.AddrPort{port}}.answering(t.Context())
	}
	require.Len(t, answering(serveAsNode(t, old)), 1)
	require.Len(t, answering(serveAsNode(t, rotated)), 1, "its CA was rotated after it has saved itself")
	require.Empty(t, answering(serveAsNode(t, other, other.Cert.Raw)), "a new server has the address")

	// Only the server reaches the cluster.
	output, failure := "a greeting\n[\"192.0.2.5\"]\n", error(nil)
	server := Login{shell: func(context.Context, string, io.Reader, ...string) ([]byte, error) { return []byte(output), failure }}
	found, err := Former{}.Answering(t.Context(), server)
	require.NoError(t, err)
	require.Equal(t, []netip.Addr{netip.MustParseAddr("192.0.2.5")}, found)
	failure = errors.New("the connection is lost")
	_, err = Former{}.Answering(t.Context(), server)
	require.ErrorContains(t, err, "cannot tell whether")
}

func TestANeededDirectoryMustStay(t *testing.T) {
	o := order{Disk: disk{Path: "/dev/sda", Volumes: []string{"sda1"}}, Wiped: []disk{{Path: "/dev/sdd"}}, Mounts: []carriedMount{
		{mounted{Path: "/mnt/disk", Device: "sdb1"}, "/mnt/disk"}, {mounted{Path: "/data", Device: "sdc1"}, "/mnt/data"},
	}}
	require.NoError(t, o.checkNeeded("/mnt/disk/backups/", location{"/mnt/disk/backups", "/mnt/disk", "sdb1", true}))
	for _, c := range []struct {
		dir  string
		at   location
		want string
	}{
		{"/srv/backups", location{"/srv/backups", "/", "sda1", true}, "would be erased"},
		{"/mnt/old/backups", location{"/mnt/old/backups", "/mnt/old", "sdd", true}, "would be erased"},
		{"/mnt/disk/link", location{"/srv/backups", "/", "sda1", true}, "would be erased"},
		{"/mnt/disk/none", location{"/mnt/disk/none", "/mnt/disk", "sdb1", false}, "has no directory"},
		{"/mnt/nfs/backups", location{"/mnt/nfs/backups", "/mnt/nfs", "", true}, "would not mount /mnt/nfs"},
		{"/data/backups", location{"/data/backups", "/data", "sdc1", true}, "with --restore /mnt/data/backups"},
		{"/backups", location{"/mnt/disk/backups", "/mnt/disk", "sdb1", true}, "with --restore /mnt/disk/backups"},
	} {
		require.ErrorContains(t, o.checkNeeded(c.dir, c.at), c.want, c.dir)
	}
}

func TestBackupsThatTheServerItselfServesAreRefused(t *testing.T) {
	var o order
	o.Before.Addresses = []netip.Prefix{netip.MustParsePrefix("10.0.0.5/24"), netip.MustParsePrefix("2001:db8::5/64")}
	keeps := func(repository string) error { return o.keeps(t.Context(), Login{}, "192.0.2.9", repository) }
	for _, repository := range []string{
		"sftp:me@192.0.2.9:/backups", "sftp:10.0.0.5:backups", "sftp:10.0.0.5:/srv//backups", "sftp://me@[2001:db8::5]:2222//backups",
		"rest:https://me:secret@10.0.0.5:8000/", "s3:http://127.0.0.1:9000/bucket", "s3:192.0.2.9/bucket",
	} {
		require.ErrorContains(t, keeps(repository), "are on this server", repository)
		require.NotContains(t, keeps(repository).Error(), "secret")
	}
	for _, repository := range []string{"sftp:me@10.0.0.6:/backups", "s3:https://192.0.2.1/10.0.0.5", "b2:10.0.0.5"} {
		require.NoError(t, keeps(repository), repository)
	}
}

func TestAllBackupsOutlastAnInstallation(t *testing.T) {
	erased, unreadable := errors.New("it would be erased"), errors.New("wrong password")
	keeps := func(repository string) error {
		return map[string]error{"/erased": erased, "/none": errNoDirectory}[repository]
	}
	for _, c := range []struct {
		destination   string
		own           []string
		failure, want error
	}{
		{"/kept", []string{"/none", "/kept"}, nil, nil},
		{"/erased", nil, nil, erased},
		{"/none", nil, nil, errNoDirectory},
		{"/kept", []string{"/none", "/erased"}, nil, erased},
		{"/kept", nil, unreadable, unreadable},
	} {
		i := Installation{Backups: c.destination, Examine: func(Login) (string, []string, error) { return "lost", c.own, c.failure }}
		_, err := i.checkBackups(Login{}, keeps)
		require.Equal(t, c.want, err, "%+v", c)
	}
}

func TestAServerIsExaminedBeforeAnythingChanges(t *testing.T) {
	r := newRented(t)
	r.sh("mkdir -p srv/backups")
	finds := func(repositories ...string) func(Login) (string, []string, error) {
		return func(Login) (string, []string, error) { return "lost", repositories, nil }
	}
	for name, i := range map[string]Installation{
		"the destination":            {Backups: "/srv/backups", Examine: finds()},
		"a service's own repository": {Backups: "b2:all", Examine: finds("b2:one", "/srv/backups")},
	} {
		require.Regexp(t, "/srv/backups is on a disk that would be erased.*; nothing was changed$", r.install(i), name)
	}
	require.Regexp(t, "it has no directory /srv/other.*; nothing was changed$", r.install(Installation{Backups: "/srv/other", Examine: finds()}))
	refuses := func(Login) (string, []string, error) { return "", nil, errors.New("wrong password") }
	require.Contains(t, r.install(Installation{Backups: "b2:all", Examine: refuses}), "wrong password; nothing was changed")

	output := r.install(Installation{Backups: "b2:all", Examine: finds("/srv/other"), DryRun: true})
	require.Contains(t, output, "as lost, a node")
	require.True(t, strings.HasSuffix(output, ErrDryRun.Error()+"; nothing was changed"), output)
	require.NoFileExists(t, r.path("initramfs"))
	require.Equal(t, []string{"old1", "old2"}, r.holds())
}
