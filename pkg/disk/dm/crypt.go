package dm

import (
	"fmt"
	"os"
	"strings"
	"unsafe"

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
	// The flag has the kernel erase its copies of the request.
	return create(c.Name, uuid, unix.DM_SECURE_DATA_FLAG, encodeTarget("crypt", c.Size/sector, c.table()), "decrypt "+c.Device)
}

// cryptTable returns the line that OpenCrypt gave a device. It contains the KEY.
func cryptTable(f *os.File, name string) (string, error) {
	b := make([]byte, unix.SizeofDmIoctl+4*answerRoom)
	h := (*unix.DmIoctl)(unsafe.Pointer(unsafe.SliceData(b)))
	h.Version = [3]uint32{4}
	h.Data_size, h.Data_start, h.Flags = uint32(len(b)), unix.SizeofDmIoctl, unix.DM_STATUS_TABLE_FLAG|unix.DM_SECURE_DATA_FLAG
	copy(h.Name[:], name)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), unix.DM_TABLE_STATUS, uintptr(unsafe.Pointer(h))); errno != 0 {
		return "", fmt.Errorf("cannot read the table of the device %s: %w", name, errno)
	}
	if h.Target_count != 1 || h.Flags&unix.DM_BUFFER_FULL_FLAG != 0 {
		return "", fmt.Errorf("%s is not an encrypted volume", name)
	}
	return unix.ByteSliceToString(b[h.Data_start+unix.SizeofDmTargetSpec:]), nil
}

// CryptKey returns the volume key of a device that OpenCrypt has made.
func CryptKey(name string) ([]byte, error) {
	f, err := os.OpenFile(control, os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot reach the device mapper: %w", err)
	}
	defer func() { _ = f.Close() }()
	table, err := cryptTable(f, name)
	if err != nil {
		return nil, err
	}
	var cipher string
	var key []byte
	if _, err := fmt.Sscanf(table, "%s %x", &cipher, &key); err != nil {
		return nil, fmt.Errorf("the table of the device %s has no key", name)
	}
	return key, nil
}

// ResizeCrypt gives a device that OpenCrypt has made another size in bytes. It may be in use.
func ResizeCrypt(name string, size int64) error {
	f, err := os.OpenFile(control, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("cannot reach the device mapper: %w", err)
	}
	defer func() { _ = f.Close() }()
	table, err := cryptTable(f, name)
	if err != nil {
		return err
	}
	_, err = call(f, unix.DM_TABLE_LOAD, name, unix.DM_SECURE_DATA_FLAG, encodeTarget("crypt", size/sector, table))
	if err == nil {
		_, err = call(f, unix.DM_DEV_SUSPEND, name, unix.DM_SKIP_LOCKFS_FLAG, nil) // swaps the tables
	}
	if err != nil {
		return fmt.Errorf("cannot resize the device %s: %w", name, err)
	}
	return nil
}
