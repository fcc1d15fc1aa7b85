package source

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestNoCloudSeedAtAURL(t *testing.T) {
	const cmdline, whole = "proc/cmdline", "config name [key] <nil>"
	for _, c := range []struct{ file, text, want string }{
		{cmdline, "quiet ds=nocloud;s=URL/seed/", whole},
		{cmdline, `ds=nocloud-net\;seedfrom=URL/seed`, whole},
		{cmdline, `"ds=nocloud;i=1;h=other;s=URL/seed/%s"`, "config other [key] <nil>"},
		{cmdline, "ds=nocloud;s=URL/__dmi.chassis-serial-number__/", whole},
		{dmi + "product_serial", "ds=nocloud;s=URL/seed/\n", whole},
		{cmdline, "ds=nocloud;h=alone", " alone [] <nil>"},
		{cmdline, "ds=nocloud", "  [] <nil>"},
		{cmdline, "ds=ec2;s=URL/seed/", "  [] <nil>"},
		{cmdline, "ds=nocloud;s=URL/typo/", "/typo/user-data: 404 Not Found"},
		{cmdline, "ds=nocloud;s=file:///seed/", "expected an http or https URL"},
		{cmdline, "ignition.config.url=data:,a%20config", "a config  [] <nil>"},
		{cmdline, "corebox.config.url=data:text/plain;base64," + encoded("config"), "config  [] <nil>"},
		{cmdline, "corebox.config.url=data:;base64,secret!", "cannot decode the data: URL"},
	} {
		root := files(dmi+"chassis_serial", "seed")
		h := serving(t, root, "/seed/user-data", "config", "/seed/meta-data", "local-hostname: name\npublic-keys: key", "/seed/network-config", staticV2)
		root[c.file] = files("", strings.ReplaceAll(c.text, "URL", h.MetadataURL))[""]
		data, err := h.Find(t.Context())
		if got := summary(data, err); !strings.HasSuffix(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.text, got, c.want)
		}
		if c.want == whole && addresses(t, data) != "[192.0.2.5]" {
			t.Errorf("%s: the network is missing", c.text)
		}
	}
}

func TestTemporaryFailures(t *testing.T) {
	const azure = `{"compute": {"publicKeys": [{"keyData": "key"}]}}`
	for _, c := range []struct {
		platform, path, body string
		statuses             []int
	}{
		{"azure", "/metadata/instance", azure, []int{404, 410, 429, 500}},
		{"aws", "/latest/meta-data/public-keys/0/openssh-key", "key", []int{401, 429, 503}},
		{"gcp", "/computeMetadata/v1/instance/attributes/ssh-keys", "me:key", []int{408, 429, 503}},
		{"openstack", "/openstack/latest/meta_data.json", `{"public_keys": {"a": "key"}}`, []int{404, 500}},
	} {
		for _, status := range c.statuses {
			var requests atomic.Int32
			h := host(t, files("proc/cmdline", "ignition.platform.id="+c.platform), func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Path == "/latest/meta-data/public-keys/":
					_, _ = io.WriteString(w, "0=mine")
				case r.URL.Path != c.path:
					http.NotFound(w, r)
				case requests.Add(1) == 1:
					w.WriteHeader(status)
				default:
					_, _ = io.WriteString(w, c.body)
				}
			})
			if got := summary(h.Find(t.Context())); got != "  [key] <nil>" {
				t.Errorf("%s after one %d: %q", c.platform, status, got)
			}
		}
	}
	h := serving(t, files(dmi+"chassis_asset_tag", azureAssetTag))
	h.Client.Timeout = 300 * time.Millisecond
	if _, err := h.Find(t.Context()); err == nil {
		t.Error("a lasting 404 from Azure counts as no config")
	}
}
