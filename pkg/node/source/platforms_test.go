package source

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/guestrpc"
)

const staticV2 = "version: 2\nethernets: {eth0: {addresses: [192.0.2.5/24]}}"

// serving is host with a mock that has pairs of a path and a response.
func serving(t *testing.T, root fstest.MapFS, pairs ...string) Host {
	responses := files(pairs...)
	return host(t, root, func(w http.ResponseWriter, r *http.Request) {
		if file := responses[r.URL.Path]; file != nil {
			_, _ = w.Write(file.Data)
		} else {
			http.NotFound(w, r)
		}
	})
}

func addresses(t *testing.T, d Data) string {
	t.Helper()
	var report document.Report
	described := d.Network(&report)
	if described == nil || report.Failed() {
		t.Fatalf("%s has no network: %s", d.Name, &report)
	}
	return fmt.Sprint(described.Addresses())
}

func encoded(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

func TestCloudNetworksAndAttributes(t *testing.T) {
	const openStackNetwork = `{"links":[{"id":"a","ethernet_mac_address":"02:00:00:00:00:01"}],"networks":[{"link":"a","type":"ipv4","ip_address":"192.0.2.5/24"}]}`
	for _, c := range []struct {
		host                          Host
		addresses, vendor, attributes string
	}{
		{serving(t, files(dmi+"chassis_asset_tag", "OpenTelekomCloud\n"), "/openstack/latest/network_data.json", openStackNetwork,
			"/openstack/latest/vendor_data.json", `{"cloud-init":"#cloud-config"}`, "/openstack/latest/meta_data.json", `{"uuid":"u"}`, "/latest/meta-data/local-ipv4", "192.0.2.5"),
			"[192.0.2.5]", "#cloud-config", "map[OPENSTACK_INSTANCE_UUID:u OPENSTACK_IPV4_LOCAL:192.0.2.5]"},
		{serving(t, files(dmi+"sys_vendor", "DigitalOcean"), "/metadata/v1.json",
			`{"region":"ams3","vendor_data":"x","interfaces":{"public":[{"mac":"02:00:00:00:00:01","ipv6":{"ip_address":"2001:db8::5","cidr":64}}]}}`),
			"[2001:db8::5]", "", "map[DIGITALOCEAN_IPV6_PUBLIC_0:2001:db8::5 DIGITALOCEAN_REGION:ams3]"},
		{serving(t, files("proc/cmdline", "ignition.platform.id=hetzner"), "/hetzner/v1/metadata/private-networks", "[]", "/hetzner/v1/metadata",
			"instance-id: 7\nvendor_data: x\nnetwork-config: {version: 1, config: [{type: physical, name: eth0, new: key, subnets: [{type: static, address: '2001:db8::1/64'}]}]}"),
			"[2001:db8::1]", "", "map[HETZNER_INSTANCE_ID:7 HETZNER_PUBLIC_IPV6:2001:db8::1]"},
	} {
		data, err := c.host.Find(t.Context())
		if got := addresses(t, data); err != nil || got != c.addresses || string(data.Vendor) != c.vendor {
			t.Errorf("%s: addresses %s, vendor data %q, %v", data.Name, got, data.Vendor, err)
		}
		if values, err := c.host.Attributes(t.Context()); err != nil || fmt.Sprint(values) != c.attributes {
			t.Errorf("%s: %v, %v", data.Name, values, err)
		}
	}
}

func TestGCEKeys(t *testing.T) {
	const instance, project = "/computeMetadata/v1/instance/attributes/", "/computeMetadata/v1/project/attributes/"
	all := []string{instance + "ssh-keys", "u:instance", project + "ssh-keys", "u:project", project + "sshKeys", "u:old-project"}
	for want, more := range map[string][]string{
		"[instance project old-project]": nil,
		"[old instance]":                 {instance + "sshKeys", "u:old"},
		"[instance]":                     {instance + "block-project-ssh-keys", "true"},
		"[]":                             {project + "enable-oslogin", "TRUE"},
	} {
		data, err := serving(t, files(dmi+"product_name", "Google Compute Engine"), slices.Concat(all, more)...).Find(t.Context())
		if err != nil || fmt.Sprint(data.Keys) != want {
			t.Errorf("%q: %v, %v; want %s", more, data.Keys, err, want)
		}
	}
}

func TestOlderDriveFormats(t *testing.T) {
	const interfaces = "iface eth0 inet static\n  address 192.0.2.5/24"
	for i, drive := range []fstest.MapFS{
		files("meta-data", fmt.Sprintf("network-interfaces: %q", interfaces)),
		files("openstack/latest/meta_data.json", `{"network_config": {"content_path": "/content/0000"}}`, "openstack/content/0000", interfaces),
	} {
		if data, err := layouts()[i].read(drive); err != nil || addresses(t, data) != "[192.0.2.5]" {
			t.Errorf("%+v, %v", data, err)
		}
	}
}

func TestAzure(t *testing.T) {
	disc := `<ns0:Environment xmlns:ns0="a" xmlns:ns1="b"><ns1:ProvisioningSection><ns1:LinuxProvisioningConfigurationSet><ns1:CustomData>` +
		encoded("custom") + `</ns1:CustomData></ns1:LinuxProvisioningConfigurationSet></ns1:ProvisioningSection></ns0:Environment>`
	for userData, want := range map[string]string{"user": "user quay [key one] <nil>", "": "custom quay [key one] <nil>"} {
		h := host(t, files(dmi+"chassis_asset_tag", azureAssetTag), func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/metadata/loadbalancer" {
				http.NotFound(w, r)
				return
			}
			if r.Header.Get("Metadata") != "true" || r.URL.Path != "/metadata/instance" || r.FormValue("api-version") == "" {
				w.WriteHeader(http.StatusBadRequest)
			}
			_, _ = fmt.Fprintf(w, `{"compute":{"userData":%q,"osProfile":{"computerName":"quay","adminUsername":"azureuser"},"publicKeys":[{"keyData":"key o\r\nne"}]},
				"network":{"interface":[{"ipv4":{"ipAddress":[{"privateIpAddress":"10.0.0.4","publicIpAddress":""}]}}]}}`, encoded(userData))
		})
		h.AzureDisc = func(context.Context) ([]byte, error) { return []byte(disc), nil }
		data, err := h.Find(t.Context())
		if got := summary(data, err); got != want || !strings.Contains(string(data.Vendor), `user: "azureuser"`) {
			t.Errorf("%s, with the vendor data %q", got, data.Vendor)
		}
		if address, err := h.CloudAddress(t.Context(), true); address != "10.0.0.4" {
			t.Errorf("%q, %v", address, err)
		}
	}
}

// With an account, the node would count as provisioned, and tell Azure that it is ready.
func TestAzureWithOnlyAPassword(t *testing.T) {
	h := host(t, files(dmi+"chassis_asset_tag", azureAssetTag), func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"compute":{"osProfile":{"computerName":"quay","adminUsername":"azureuser"},"publicKeys":[]}}`)
	})
	if data, err := h.Find(t.Context()); err != nil || data.Vendor != nil {
		t.Errorf("vendor data %q, %v", data.Vendor, err)
	}
}

func TestSeedFromIsReported(t *testing.T) {
	data, err := NoCloud(files("meta-data", "seedfrom: http://seed.test/", "user-data", ""))
	if err != nil || len(data.Warnings) != 1 || !strings.Contains(data.Warnings[0], "seedfrom") {
		t.Errorf("%q, %v", data.Warnings, err)
	}
}

func TestReport(t *testing.T) {
	const identity = "<GoalStateIncarnation>3</GoalStateIncarnation><Container><ContainerId>c</ContainerId><RoleInstanceList><Role><InstanceId>i</InstanceId><Health>"
	for _, c := range []struct {
		tag     string
		failure error
		want    string
	}{
		{azureAssetTag, nil, identity + "<State>Ready</State></Health></Role>"},
		{azureAssetTag, errors.New("a < b"), identity + "<State>NotReady</State><Details><SubStatus>ProvisioningFailed</SubStatus><Description>a &lt; b</Description>"},
		{"another Hyper-V host", nil, ""},
	} {
		reports := make(chan string, 2)
		h := host(t, files(dmi+"chassis_asset_tag", c.tag), func(w http.ResponseWriter, r *http.Request) {
			switch body, _ := io.ReadAll(r.Body); {
			case c.want == "" || r.Header.Get("x-ms-version") != "2012-11-30":
				t.Errorf("unexpected request for %s", r.URL)
			case r.URL.RawQuery == "comp=goalstate":
				_, _ = io.WriteString(w, "<GoalState><Incarnation>3</Incarnation><Container><ContainerId>c</ContainerId><RoleInstanceList>"+
					"<RoleInstance><InstanceId>i</InstanceId></RoleInstance></RoleInstanceList></Container></GoalState>")
			case r.Method == http.MethodPost && r.URL.RawQuery == "comp=health":
				reports <- string(body)
				if len(reports) == 1 {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			}
		})
		h.WireServerURL = h.MetadataURL
		if err := h.Report(t.Context(), c.failure); err != nil || (len(reports) == 2) != (c.want != "") {
			t.Errorf("%s: %d reports, %v", c.tag, len(reports), err)
		}
		for len(reports) > 0 {
			if report := <-reports; !strings.Contains(report, c.want) {
				t.Errorf("got %s\nwant %s", report, c.want)
			}
		}
	}
}

func TestVMware(t *testing.T) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := io.WriteString(w, "config"); errors.Join(err, w.Close()) != nil {
		t.Fatal("cannot compress")
	}
	ovf := `<Environment xmlns:oe="a"><PropertySection><Property oe:key="guestinfo.ignition.config.data" oe:value="appliance"/></PropertySection></Environment>`
	metadata := fmt.Sprintf(`{"local-hostname":"quay","public-keys-data":"key","network":%q,"network.encoding":"base64"}`, encoded(staticV2))
	for _, c := range [][]string{
		{"config  [] <nil>", "ignition.config.data", encoded(packed.String()), "ignition.config.data.encoding", "gzip+base64", "userdata", "second"},
		{"appliance  [] <nil>", "ovfEnv", ovf},
		{"own  [] <nil>", "ovfEnv", ovf, "ignition.config.data", "own"},
		{"config quay [key] <nil>", "userdata", encoded("config"), "userdata.encoding", "base64", "metadata", metadata},
		{"drive  [] <nil>", "userdata", "---"},
		{`  [] cannot decode guestinfo.userdata: unknown encoding "rot13"; use base64 or gzip+base64`, "userdata", "a", "userdata.encoding", "rot13"},
	} {
		h := serving(t, files(dmi+"sys_vendor", "VMware, Inc."))
		h.Drives = func() (Data, error) { return Data{Name: "drive", Config: []byte("drive")}, nil }
		h.GuestInfo = func(name string) (string, error) {
			value, _ := files(c[1:]...).ReadFile(strings.TrimPrefix(name, "guestinfo."))
			return string(value), nil
		}
		data, err := h.Find(t.Context())
		if got := summary(data, err); got != c[0] {
			t.Errorf("%q: %s", c, got)
		}
		if data.Hostname != "" && addresses(t, data) != "[192.0.2.5]" {
			t.Errorf("the addresses are %s", addresses(t, data))
		}
	}
}

func TestGuestInfoOnlyOnVMware(t *testing.T) {
	for vendor, warnings := range map[string]int{"VMware, Inc.": 1, "QEMU": 0} {
		h := serving(t, files(dmi+"sys_vendor", vendor))
		h.GuestInfo = func(string) (string, error) { return "", guestrpc.ErrUnavailable }
		if data, err := h.Find(t.Context()); err != nil || len(data.Warnings) != warnings {
			t.Errorf("%s: %+v, %v", vendor, data, err)
		}
	}
}

func TestAdminKeys(t *testing.T) {
	key := func(comment string) string {
		return "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDrQUUe8tpojXOKy7S9TEfte+bxkcgo3hD+iWkNA57EZ " + comment
	}
	user := func(name, more string) string {
		return fmt.Sprintf("- {name: %s, ssh_authorized_keys: [junk, %s], %s}\n", name, key(name), more)
	}
	h := serving(t, files())
	h.Drives = func() (Data, error) {
		return Data{Name: "f", Keys: []string{"junk", key("platform")}, Vendor: []byte("#cloud-config\nssh_authorized_keys: [" + key("vendor") + "]"),
			Config: []byte("#cloud-config\npackages: [a]\nusers:\n" + user("root", "") + user("wheel1", "groups: wheel") + user("rule", "sudo: 'ALL=(ALL) NOPASSWD:ALL'") +
				user("limited", "sudo: 'ALL=(ALL) NOPASSWD:/bin/id'") + user("ordinary", "groups: users"))}, nil
	}
	keys, err := h.AdminKeys(t.Context())
	if want := []string{key("platform"), key("root"), key("wheel1"), key("rule"), key("vendor")}; err != nil || !slices.Equal(keys, want) {
		t.Errorf("%q, %v", keys, err)
	}
}

func TestEnableIDE(t *testing.T) {
	const qemu = "pci:v00008086d00007010sv00001AF4sd00001100bc01sc01i80\n"
	for _, c := range []struct {
		modalias, before, after string
	}{
		{qemu, "\x00\x00\x00\x00", "\x00\x80\x00\x80"},
		{qemu, "\x00\x80\x00\x80", "\x00\x80\x00\x80"},
		{"pci:v00008086d00007010sv00000000sd00000000bc01sc01i80\n", "\x00\x00\x00\x00", "\x00\x00\x00\x00"},
	} {
		const device, scan = "bus/pci/drivers/ata_piix/0000:00:01.1/", "ata2/host1/scsi_host/host1/scan"
		sys, header := t.TempDir(), strings.Repeat("\x00", 0x40)
		if err := os.CopyFS(sys, files(device+"modalias", c.modalias, device+"config", header+c.before, device+scan, "")); err != nil {
			t.Fatal(err)
		}
		changed, err := EnableIDE(sys)
		space, _ := os.ReadFile(filepath.Join(sys, device, "config"))
		scanned, _ := os.ReadFile(filepath.Join(sys, device, scan))
		if err != nil || string(space) != header+c.after || changed != (c.before != c.after) || changed != (len(scanned) > 0) {
			t.Errorf("%q: %v, %v, registers %q, scan %q", c, changed, err, space[0x40:], scanned)
		}
	}
}

// FuzzMetadata feeds one text to every decoder of a platform's responses.
func FuzzMetadata(f *testing.F) {
	f.Add([]byte(`{"cloud-init":"a","network":"YQ==","network.encoding":"base64"}`))
	f.Add([]byte("<a><Container><ContainerId>c</ContainerId></Container></a>"))
	f.Fuzz(func(t *testing.T, text []byte) {
		var d Data
		if d.readVMwareMetadata(text) == nil {
			d.Network(new(document.Report))
		}
		openStackVendorData(text)
		_, _ = customData(text)
		_, _ = ovfProperties(string(text))
		if report, err := healthReport(text, nil); err == nil && bytes.Count(report, []byte("<State>")) != 1 {
			t.Errorf("the goal state has changed the report's structure: %s", report)
		}
	})
}

func TestVMwareNamesItsInstance(t *testing.T) {
	settings := map[string]string{"guestinfo.metadata": "instance-id: one"}
	h := serving(t, files(dmi+"sys_vendor", "VMware, Inc."))
	h.GuestInfo = func(name string) (string, error) { return settings[name], nil }
	first, err := h.Find(t.Context())
	if err != nil || first.Instance() == "" {
		t.Fatalf("%+v, %v", first, err)
	}
	for metadata, want := range map[string]bool{"instance-id: one": false, "---": false, "instance-id: two": true} {
		settings["guestinfo.metadata"] = metadata
		if _, isNew, err := h.CurrentInstance(t.Context(), first.Instance()); err != nil || isNew != want {
			t.Errorf("%s: new is %v, %v", metadata, isNew, err)
		}
	}
}

func TestAnInstalledConfigGetsTheCloudsKeys(t *testing.T) {
	for metadata, want := range map[string]string{
		"hostname: name\npublic-keys: [cloud]": "config name [own cloud] <nil>",
		"[malformed":                           "config  [own] <nil>",
	} {
		service := http.FileServerFS(files("hetzner/v1/metadata", metadata, "hetzner/v1/userdata", "other"))
		h := host(t, files("proc/cmdline", "ignition.platform.id=hetzner"), service.ServeHTTP)
		h.Drives = func() (Data, error) {
			return noCloud(installedLabel, ".").read(files("user-data", "config", "meta-data", "public-keys: [own]"))
		}
		data, err := h.Find(t.Context())
		if got := summary(data, err); got != want || len(data.Warnings) != 1 {
			t.Errorf("%q: %s, %q", metadata, got, data.Warnings)
		}
	}
}
