//go:build !client

package secureboot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// Write hands the update to the firmware through the efivarfs at dir, unless the variable has
// that value already.
func (u Update) Write(dir string) error {
	current, err := readVariable(os.DirFS(dir), u.Variable)
	if err != nil {
		return err
	}
	database, _ := parseDatabase(current) // a damaged one is replaced
	if slices.Equal(database.bytes(), u.Database.bytes()) {
		return nil
	}
	err = writeVariable(filepath.Join(dir, u.Variable.file()), slices.Concat(encode(attributes), u.raw))
	if errors.Is(err, unix.EACCES) && os.Geteuid() == 0 {
		err = errors.New("the firmware refuses it: it is not signed by the enrolled keys, or is older than the enrolled one")
	}
	if err != nil {
		return fmt.Errorf("cannot enroll %s: %w", u.Variable, err)
	}
	return nil
}

// writeVariable writes in ONE call, as efivarfs requires.
func writeVariable(file string, data []byte) error {
	restore, err := makeMutable(file)
	if err != nil {
		return err
	}
	defer restore()
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// makeMutable lifts the flag with which efivarfs protects a variable.
func makeMutable(file string) (restore func(), err error) {
	const immutable = 0x10 // FS_IMMUTABLE_FL
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return func() {}, nil
	}
	if err != nil {
		return nil, err
	}
	flags, err := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS)
	if err != nil || flags&immutable == 0 {
		return func() {}, f.Close()
	}
	if err := unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags&^immutable)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() {
		_ = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags)) // the next boot sets it anyway
		_ = f.Close()
	}, nil
}
