package mountnfs

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// A real server is mounted in rootfs.TestAdministration.
func TestNFSOptions(t *testing.T) {
	for _, test := range []struct {
		source, kind, options string
		speaks                string // the version that the server has
		want                  string // the options of the last call, or the error
	}{
		{"192.0.2.1:/a", "nfs", "", "4.2", "addr=192.0.2.1,vers=4.2"},
		{"[2001:db8::1]:/a", "nfs4", "hard,bg,retry=2", "4.1", "hard,addr=2001:db8::1,vers=4.1"},
		{"nas:/a", "nfs", "nfsvers=4", "4.0", "addr=192.0.2.1,vers=4.0"},
		{"nas:/a", "nfs", "proto=tcp6", "4.2", "connection refused"},
		{"nas:/a", "nfs", "nolock", "3", "nolock,addr=192.0.2.1,vers=3"},
		{"nas:/a", "nfs", "mountport=1,nolock", "3", "mountport=1,nolock,addr=192.0.2.1,vers=3"},
		{"nas:/a", "nfs4", "", "3", "protocol not supported"},
		{"nas:/a", "nfs", "vers=4.1", "4.2", "protocol not supported"},
		{"nas:/a", "nfs", "", "2", "needs the option nolock"},
		{":/a", "nfs", "addr=192.0.2.9,vers=3", "3", "addr=192.0.2.9,vers=3"},
		{"/a", "nfs", "", "3", "SERVER:/PATH"},
		{"missing:/a", "nfs", "", "3", "cannot resolve the server"},
	} {
		last := ""
		client := nfsClient{
			lookup: func(host string) ([]netip.Addr, error) {
				if host != "nas" {
					return nil, errors.New("no such host")
				}
				return []netip.Addr{netip.MustParseAddr("2001:db8::dead"), netip.MustParseAddr("::ffff:192.0.2.1")}, nil
			},
			mount: func(_, data string) error {
				last = data
				if strings.Contains(data, "::dead") {
					return unix.ECONNREFUSED
				}
				if !strings.Contains(data, "vers="+test.speaks) {
					return unix.EPROTONOSUPPORT
				}
				return nil
			},
		}
		err := client.attach(test.source, test.kind, test.options)
		if err == nil && last != test.want || err != nil && !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%+v: %s, %v", test, last, err)
		}
	}
}
