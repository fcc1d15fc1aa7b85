package provision

import (
	"encoding/json"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestWrongShapes replaces each value of a config in turn with values of other types. Every
// problem must have a position, and nothing may crash, Ignition's validators included.
func TestWrongShapes(t *testing.T) {
	need.Long(t)
	const disks = `disks: [{device: /dev/x, partitions: [{label: a, number: 1}, {label: b}]}], raid: [{name: a, level: raid1, devices: [/dev/y], spares: 0, options: [a]}], `
	for _, c := range [][2]string{
		{"", butane + `ignition: {config: {merge: [{inline: "#cloud-config"}]}, security: {tls: {certificate_authorities: [{source: "data:,"}]}}}
passwd: {users: [{name: a, groups: [b], ssh_authorized_keys_local: [a]}], groups: [{name: b}]}
systemd: {quadlets: [{name: a.volume, contents: "[Volume]", dropins: [{name: a.conf}]}], units: [{name: a.service, enabled: true, dropins: [{name: a.conf, contents: ""}]}]}
storage: {` + disks + `luks: [{name: a, device: /dev/z, uuid: a, key_file: {inline: a, verification: {hash: a}}, clevis: {tang: [{url: a}]}}], trees: [{local: a, user: {name: a}, dir_mode: 493}], links: [{path: /etc/l, target: a, hard: true}], files: [{path: /etc/a, append: [{inline: a}]}],
  filesystems: [{device: /dev/x1, format: ext4, path: /mnt/a, with_mount_unit: true, mount_options: [a]}]}`},
		{"", `{ignition: {version: 2.2.0, config: {append: [{source: "data:,"}]}}, networkd: {units: [{name: a, contents: a, dropins: [{name: a}]}]},
  storage: {` + disks + `files: [{path: /etc/a, append: true, contents: {source: ""}}], filesystems: [{mount: {device: /dev/x, create: {force: true}}}]}}`},
		{cloud, `{hostname: a, fqdn: a.b, timezone: UTC, groups: [{a: [b]}], users: [{name: b, groups: [a], sudo: [a], passwd: a}], runcmd: [[a]],
  write_files: [{path: /etc/a, owner: b, permissions: 420, encoding: b64, content: YQ==}],
  coreos: {etcd: {addr: "a:1"}, update: {group: a}, units: [{name: a.service, command: start, drop-ins: [{name: a.conf, content: ""}]}]}}`},
	} {
		var root any
		if err := yaml.Unmarshal([]byte(c[1]), &root); err != nil {
			t.Fatal(err)
		}
		vary(root, func(v any) { root = v }, func() {
			text, err := json.Marshal(root)
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range Check(Document{Name: "f", Text: append([]byte(c[0]), text...)}, applets).Problems() {
				if p.Line == 0 || p.Column == 0 {
					t.Errorf("%s: %v", text, p)
				}
			}
		})
	}
}

func vary(value any, set func(any), try func()) {
	for _, other := range []any{nil, "", "x", -1, []any{}, []any{nil, nil}, map[string]any{}, map[string]any{"x": 1}} {
		set(other)
		try()
	}
	set(value)
	switch value := value.(type) {
	case []any:
		for i := range value {
			vary(value[i], func(v any) { value[i] = v }, try)
		}
	case map[string]any:
		for key := range value {
			vary(value[key], func(v any) { value[key] = v }, try)
		}
	}
}
