// Package rootfs exposes the image's default files to the binary, so that `nodectl config
// check` can plan against them on any host.
package rootfs

import "embed"

// Files holds the default /etc, corebox's own units, and the lists of the files and kernel
// modules taken from Debian. Symbolic links cannot be embedded and are absent.
//
//go:embed etc usr/lib/os-release usr/lib/systemd/system files modules
var Files embed.FS
