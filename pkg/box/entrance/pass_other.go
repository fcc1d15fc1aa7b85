//go:build !linux

package entrance

import "syscall"

// showPass has nothing to do on a workstation.
func showPass(string, string, syscall.RawConn) error { return nil }
