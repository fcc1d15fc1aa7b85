package netx

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
)

// DialUnix connects to the socket at path, which may be longer than the 107 bytes that an
// address holds.
func DialUnix(path string) (*net.UnixConn, error) {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return net.DialUnix("unix", nil, &net.UnixAddr{Name: fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path)), Net: "unix"})
}
