//go:build !linux

package bulk

import "syscall"

func widenPipe(syscall.Conn) {}
