//go:build !client

package health

import "github.com/corebox-os/corebox/pkg/disk/mirror"

// A Mirror describes the disks of a mirrored boot disk.
type Mirror = mirror.Status

// ReadMirror needs no privilege. It returns false if the boot disk is not mirrored.
func ReadMirror() (Mirror, bool) { return mirror.Local.Status(), mirror.Local.Active() }
