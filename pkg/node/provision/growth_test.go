package provision

import (
	"fmt"
	"strings"
	"testing"
)

// BenchmarkCheck shows how the time of a check grows with the size of the config.
func BenchmarkCheck(b *testing.B) {
	const files = "storage:\n  files:\n"
	for _, kind := range []struct{ name, section, entry string }{
		{"files", files, "    - {path: /etc/app/N.conf, contents: {inline: a}}\n"},
		{"quadlets", files, `    - {path: /etc/containers/systemd/aN.container, contents: {inline: "[Container]\nImage=a\nEnvironmentFile=/etc/N.env"}}` + "\n"},
		{"networks", files, `    - {path: /etc/systemd/network/aN.network, contents: {inline: "[Match]\nName=ensN\n[Network]\nDHCP=yes"}}` + "\n"},
		{"units", "systemd:\n  units:\n", `    - {name: aN.service, enabled: true, contents: "[Service]\nExecStart=/opt/aN\n[Install]\nWantedBy=multi-user.target"}` + "\n"},
		{"users", "passwd:\n  users:\n", "    - {name: uN, ssh_authorized_keys: [" + publicKey + "]}\n"},
	} {
		for _, count := range []int{100, 1000} {
			var text strings.Builder
			text.WriteString(butane + kind.section)
			for i := range count {
				text.WriteString(strings.NewReplacer("N.", fmt.Sprint(i, "."), `N\`, fmt.Sprint(i, `\`), "uN,", fmt.Sprint("u", i, ",")).Replace(kind.entry))
			}
			b.Run(fmt.Sprint(kind.name, "/", count), func(b *testing.B) {
				for b.Loop() {
					if report := Check(Document{Text: []byte(text.String())}, applets); report.Failed() {
						b.Fatalf("%.500s", report)
					}
				}
			})
		}
	}
}
