package dm

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// Crypt describes a device that decrypts a range of another one.
type Crypt struct {
	Name string
	// UUID identifies the volume, as in CRYPT-LUKS2-0123. As with cryptsetup, the device's own
	// UUID is that, a dash and the name.
	UUID         string
	Device       string
	Offset, Size int64 // in bytes
	Cipher       string
	Key          []byte
	IVOffset     uint64
	Options      []string // such as allow_discards
}

// table returns the target's line as the kernel documents it (device-mapper/dm-crypt.rst).
// It contains the KEY.
func (c Crypt) table() string {
	line := fmt.Sprintf("%s %x %d %s %d", c.Cipher, c.Key, c.IVOffset, c.Device, c.Offset/sector)
	if len(c.Options) == 0 {
		return line
	}
	return fmt.Sprintf("%s %d %s", line, len(c.Options), strings.Join(c.Options, " "))
}

// OpenCrypt does what `cryptsetup open` does once it has the volume key. It returns the path
// of the device. The links in /dev/mapper are left to udev.
func OpenCrypt(c Crypt) (string, error) {
	uuid := c.UUID + "-" + c.Name
	if len(c.Name) >= unix.DM_NAME_LEN || len(uuid) >= unix.DM_UUID_LEN {
		return "", fmt.Errorf("cannot create the device %s: its name is too long", c.Name)
	}
	f, err := os.OpenFile(control, os.O_RDWR, 0)
	if err != nil {
		return "", fmt.Errorf("cannot reach the device mapper: %w", err)
	}
	defer func() { _ = f.Close() }()
	dev, err := callWithUUID(f, unix.DM_DEV_CREATE, c.Name, uuid, 0, nil)
	if err != nil {
		return "", fmt.Errorf("cannot create the device %s: %w", c.Name, err)
	}
	// The flag has the kernel erase its copies of the request.
	_, err = call(f, unix.DM_TABLE_LOAD, c.Name, unix.DM_SECURE_DATA_FLAG, encodeTarget("crypt", c.Size/sector, c.table()))
	if err == nil {
		_, err = call(f, unix.DM_DEV_SUSPEND, c.Name, 0, nil) // without DM_SUSPEND_FLAG it resumes
	}
	if err != nil {
		_, _ = call(f, unix.DM_DEV_REMOVE, c.Name, 0, nil) // the first error says more
		return "", fmt.Errorf("cannot decrypt %s: %w", c.Device, err)
	}
	return fmt.Sprintf("/dev/dm-%d", unix.Minor(dev)), nil
}
