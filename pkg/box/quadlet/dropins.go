package quadlet

import (
	"path/filepath"
	"strings"
)

// DropInDirs returns the names of the directories whose *.conf files extend a unit file, the
// most specific first. For a-b@c.container they are those of a-b@c.container, a-b@.container,
// a-@.container, a-.container and container (systemd.unit(5)).
func DropInDirs(file string) []string {
	extension := filepath.Ext(file)
	stem := strings.TrimSuffix(filepath.Base(file), extension)
	dirs := []string{stem + extension + ".d"}
	prefix, instance, isTemplate := strings.Cut(stem, "@")
	if instance != "" {
		dirs = append(dirs, prefix+"@"+extension+".d")
	}
	for i := len(prefix) - 1; i > 0; i-- {
		if prefix[i] != '-' || prefix[:i+1] == stem {
			continue
		}
		if isTemplate {
			dirs = append(dirs, prefix[:i+1]+"@"+extension+".d")
		}
		dirs = append(dirs, prefix[:i+1]+extension+".d")
	}
	return append(dirs, strings.TrimPrefix(extension, ".")+".d")
}
