package sysext

import (
	"os"
	"path/filepath"
	"strings"
)

// topLayer is an extension that puts back the image's links which another one's directories would
// hide. systemd orders extensions as versions, and so takes a large number for the highest.
const topLayer = "999999-corebox"

// writeTopLayer leaves none if no link is in danger.
func writeTopLayer(links map[string]string) error {
	const entry = "/run/extensions/" + topLayer
	if err := os.RemoveAll(entry); err != nil || len(links) == 0 {
		return err
	}
	root, err := newLayer(topLayers)
	if err != nil {
		return err
	}
	for name, target := range links {
		if err := makeLink(root+name, target); err != nil {
			return err
		}
	}
	releases := root + "/usr/lib/extension-release.d"
	if err := os.MkdirAll(releases, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(releases+"/extension-release."+topLayer, []byte("ID=_any\n"), 0o644); err != nil {
		return err
	}
	return makeLink(entry, root)
}

// hiddenLinks returns the targets of the top layer's links, by path. With unknown, aside does not show
// which are in danger.
func hiddenLinks(unknown bool) map[string]string {
	links := map[string]string{}
	for name, dir := range writableDirs() {
		isHidden := unknown || exists(aside+name)
		if strings.HasPrefix(name, "/usr/") && isHidden {
			links[name], _ = filepath.Rel(filepath.Dir(name), dir) // both are absolute
		}
	}
	if !isDir(aside + "/usr/sbin") {
		return links
	}
	// The image's /usr/sbin is a link to bin, through which the kernel runs modprobe.
	programs, _ := os.ReadDir("/usr/bin")      // this program is there
	added, _ := os.ReadDir(aside + "/usr/bin") // there may be none
	for _, p := range append(programs, added...) {
		if name := "/usr/sbin/" + p.Name(); !exists(aside + name) {
			links[name] = "../bin/" + p.Name()
		}
	}
	return links
}
