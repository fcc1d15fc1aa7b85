package payload

import "golang.org/x/sys/unix"

// dropCache asks the kernel to read a file from its device again.
func dropCache(fd uintptr) { _ = unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED) }
