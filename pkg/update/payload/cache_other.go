//go:build !linux

package payload

// dropCache does nothing on a workstation, which writes only temporary files.
func dropCache(uintptr) {}
