package source

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/node/internal/fetch"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

const dmi = "sys/class/dmi/id/"

func files(pairs ...string) fstest.MapFS {
	all := fstest.MapFS{}
	for i := 0; i < len(pairs); i += 2 {
		all[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1])}
	}
	return all
}

// host has a mock on loopback as its metadata service.
func host(t *testing.T, root fstest.MapFS, service http.HandlerFunc) Host {
	server := httptest.NewServer(service)
	t.Cleanup(server.Close)
	return Host{Root: root, MetadataURL: server.URL, Drives: func() (Data, error) { return Data{}, nil }, Client: fetch.Client{Timeout: time.Minute}}
}

func summary(d Data, err error) string {
	return fmt.Sprintf("%s %s %v %v", d.Config, d.Hostname, d.Keys, err)
}

func TestClouds(t *testing.T) {
	for _, c := range []struct {
		root                fstest.MapFS
		base, header, value string
		paths               fstest.MapFS
	}{
		{files(dmi+"sys_vendor", "Amazon EC2\n"), "/latest/", "X-aws-ec2-metadata-token", "token", files("user-data", "config", "meta-data/local-hostname", "name.internal",
			"meta-data/public-keys/", "0=mine", "meta-data/public-keys/0/openssh-key", "key\n", "meta-data/local-ipv4", "10.0.0.1")},
		{files(dmi+"product_name", "Google Compute Engine\n"), "/computeMetadata/v1/", "Metadata-Flavor", "Google", files("instance/attributes/user-data", "config",
			"instance/hostname", "name.c.p.internal", "instance/attributes/ssh-keys", "me:key\nme:old google-ssh {\"expireOn\":\"2020\"}",
			"instance/attributes/block-project-ssh-keys", "TRUE", "project/attributes/ssh-keys", "all:blocked", "instance/network-interfaces/0/ip", "10.0.0.1")},
		{files(dmi+"product_name", "OpenStack Nova\n"), "/", "", "", files("openstack/latest/user_data", "config",
			"openstack/latest/meta_data.json", `{"hostname":"name.novalocal","public_keys":{"mine":"key"}}`, "latest/meta-data/public-ipv4", "10.0.0.1")},
		{files("proc/cmdline", "ignition.platform.id=digitalocean"), "/metadata/", "", "", files("v1/user-data", "config",
			"v1.json", `{"hostname":"name","public_keys":["key"],"interfaces":{"public":[{"ipv4":{"ip_address":"10.0.0.1"}}]}}`)},
		{files(dmi+"sys_vendor", "Hetzner\n", dmi+"product_name", "vServer\n"), "/hetzner/v1/", "", "", files("userdata", "config",
			"metadata", "hostname: name\npublic-keys:\n- key", "metadata/private-networks", "- ip: 10.0.0.1")},
	} {
		h := host(t, c.root, func(w http.ResponseWriter, r *http.Request) {
			switch file := c.paths[strings.TrimPrefix(r.URL.Path, c.base)]; {
			case r.Method == http.MethodPut && r.URL.Path == "/latest/api/token" && r.Header.Get("X-aws-ec2-metadata-token-ttl-seconds") != "":
				_, _ = io.WriteString(w, "token")
			case r.Header.Get(c.header) != c.value:
				w.WriteHeader(http.StatusUnauthorized)
			case file == nil:
				http.NotFound(w, r)
			default:
				_, _ = w.Write(file.Data)
			}
		})
		if got := summary(h.Find(t.Context())); got != "config name [key] <nil>" {
			t.Errorf("%s: %s", c.base, got)
		}
		if address, err := h.CloudAddress(t.Context(), true); address != "10.0.0.1" {
			t.Errorf("%s: address %q, %v", c.base, address, err)
		}
	}
}

func TestNoProbing(t *testing.T) {
	for _, c := range [][]string{
		{"", dmi + "sys_vendor", "QEMU"},
		{"", dmi + "sys_vendor", "Hetzner", dmi + "product_name", "dedicated"},
		{"", dmi + "sys_vendor", "Amazon EC2", "proc/cmdline", "ignition.platform.id=metal"},
		{"a", dmi + "sys_vendor", "Amazon EC2", "run/credentials/@system/corebox.config", "a"},
		{"b", "run/credentials/@system/corebox.config", "a", "sys/firmware/qemu_fw_cfg/by_name/opt/org.flatcar-linux/config/raw", "b"},
	} {
		h := host(t, files(c[1:]...), func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%q led to a request for %s", c, r.URL) })
		if data, err := h.Find(t.Context()); err != nil || string(data.Config) != c[0] {
			t.Errorf("%q: %s", c, summary(data, err))
		}
	}
}

func TestFailingServiceIsAnError(t *testing.T) {
	h := host(t, files(dmi+"sys_vendor", "DigitalOcean"), func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	if _, err := h.Find(t.Context()); err == nil {
		t.Error("403 counts as no config")
	}
}

func TestDriveLayouts(t *testing.T) {
	for i, drive := range []fstest.MapFS{
		files("user-data", "config", "meta-data", "local-hostname: name\r\npublic-keys: key\r\n", "network-config", "version: 2"),
		files("openstack/latest/user_data", "config", "openstack/latest/meta_data.json", `{"hostname":"name","public_keys":{"a":"key"}}`, "openstack/latest/network_data.json", `{"links":[]}`),
	} {
		if data, err := layouts()[i].read(drive); summary(data, err) != "config name [key] <nil>" || data.network == nil {
			t.Errorf("%+v, %v", data, err)
		}
		if _, err := layouts()[1-i].read(drive); err == nil {
			t.Error("a drive without its files is no error")
		}
	}
}

func TestISO(t *testing.T) {
	need.Programs(t, "bsdtar")
	for _, size := range []int{1, 2048, 70000} {
		config := bytes.Repeat([]byte("x"), size)
		image := bytes.NewReader(ISO(config))
		if content, err := blkid.Probe(image); content.Type != "iso9660" || content.Label != "cidata" {
			t.Errorf("%+v, %v", content, err)
		}
		extract := exec.Command("bsdtar", "-xOf", "-", "user-data")
		extract.Stdin = image
		if got, err := extract.CombinedOutput(); err != nil || !bytes.Equal(got, config) {
			t.Errorf("bsdtar, %d bytes: %v: %.200s", size, err, got)
		}
	}
}
