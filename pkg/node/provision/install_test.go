package provision

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// Like nodectl's boot server, this one has no config for a host that has reported.
func TestFailedInstallationAdmitsTheOwner(t *testing.T) {
	var reported atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPost:
			body, _ := io.ReadAll(r.Body) // a part of it fails the test
			reported.Store(strings.Contains(string(body), `"status":"failed"`))
		case reported.Load():
			http.NotFound(w, r)
		default:
			_, _ = io.WriteString(w, butane+"passwd: {users: [{name: core, ssh_authorized_keys: ["+publicKey+"]}]}")
		}
	}))
	defer server.Close()
	n := newNode(t)
	n.write(live.Dir+"/manifest", "")
	// The rule is invalid, so that no disk of this host is looked at.
	n.write("/proc/cmdline", "corebox.install=colour=red corebox.config.url="+server.URL+" corebox.install.report="+server.URL)
	if err := n.boot(""); err == nil || !reported.Load() {
		t.Fatalf("reported: %t, %v", reported.Load(), err)
	}
	n.expect(keys+"core", publicKey, noticeFile, "installation has failed", installFailedCheck, "false")
}

func TestConfigIsCheckedBeforeADiskIsErased(t *testing.T) {
	for config, want := range map[string]error{
		" \n":                           nil,
		butane + withAdmin:              nil,
		butane + "pasword: {}":          ErrRefused,
		butane + oneFile("/usr/a", "a"): ErrRefused,
		butane + "storage: {filesystems: [{device: /dev/disk/by-partlabel/STATE, format: ext4, wipe_filesystem: true}]}": ErrRefused,
	} {
		n := newNode(t)
		i := installation{boot: &boot{Node: &n.Node}}
		if err := i.check(source.Data{Name: "f", Config: []byte(config)}); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v\n%s", config, err, want, &i.report)
		}
	}
}
