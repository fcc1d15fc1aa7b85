package rootfs

import (
	"embed"
	"strings"
)

//go:embed extensions/*/packages
var extensionLists embed.FS

// Extensions lists those that a release of this source can offer.
func Extensions() (names []string) {
	entries, _ := extensionLists.ReadDir("extensions") // embedded
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

// ExtensionWith returns the extension that lists a Debian package, or "".
func ExtensionWith(debianPackage string) string {
	for _, name := range Extensions() {
		list, _ := extensionLists.ReadFile("extensions/" + name + "/packages") // embedded
		for line := range strings.Lines(string(list)) {
			if words := strings.Fields(line); len(words) > 0 && words[0] == debianPackage {
				return name
			}
		}
	}
	return ""
}
