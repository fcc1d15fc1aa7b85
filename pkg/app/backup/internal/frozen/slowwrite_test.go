package frozen

import (
	"os"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// stalledPage returns a page of zeros. Whoever reads it sends a message to faults, and waits until that is closed.
// See userfaultfd(2).
func stalledPage(t *testing.T) (page []byte, faults *os.File) {
	const api, register, missing = 0xc018aa3f, 0xc020aa00, 1
	page, err := unix.Mmap(-1, 0, os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	require.NoError(t, err)
	fd, _, errno := unix.Syscall(unix.SYS_USERFAULTFD, unix.O_CLOEXEC, 0, 0)
	if errno != 0 {
		t.Skip("it needs userfaultfd: ", errno)
	}
	control := func(request uintptr, argument *[4]uint64) {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(unsafe.Pointer(argument)))
		require.Zero(t, errno)
	}
	control(api, &[4]uint64{0xaa})
	control(register, &[4]uint64{uint64(uintptr(unsafe.Pointer(&page[0]))), uint64(len(page)), missing})
	return page, os.NewFile(fd, "userfaultfd")
}

func TestACopyWaitsForAWriteThatHasLongBegun(t *testing.T) {
	dir := tree(t, "head -c 100000 /dev/urandom >f")
	file, err := os.OpenFile(dir+"/f", os.O_WRONLY, 0)
	require.NoError(t, err)
	page, faults := stalledPage(t)
	written := make(chan error, 1)
	go func() {
		_, err := file.Write(page)
		written <- err
	}()
	_, err = faults.Read(make([]byte, 32))
	require.NoError(t, err)
	awaitTick(t)

	f := viewOf(t, dir)
	require.NoError(t, f.Scan(t.Context(), false))
	time.AfterFunc(200*time.Millisecond, func() { _ = faults.Close() }) // a copy that does not wait is done by then
	require.NoError(t, f.Copy(t.Context(), all(), false))
	require.NoError(t, <-written)
	require.NoError(t, file.Close())
	f.pass(all(), true)
	require.Equal(t, sh(t, dir, "cksum f"), sh(t, f.at, "cksum f"))
}
