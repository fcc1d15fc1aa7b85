package writers

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// This file speaks fanotify(7). Each directory gets a mark of its own: a mark on the whole file system would also report
// the writes of all other applications, and is refused on a subvolume of btrfs.

const (
	contentEvents = unix.FAN_MODIFY | unix.FAN_CLOSE_WRITE // a write through mmap causes only the second
	arrivalEvents = unix.FAN_CREATE | unix.FAN_MOVED_TO
	entryEvents   = arrivalEvents | unix.FAN_DELETE | unix.FAN_MOVED_FROM
	allEvents     = contentEvents | entryEvents | unix.FAN_ATTRIB | unix.FAN_ONDIR | unix.FAN_EVENT_ON_CHILD
)

// A handle identifies a directory on its file system, whatever its name.
type handle struct {
	kind  int32
	bytes string
}

// An event is about a name in a directory, or with the name "." about the directory.
type event struct {
	mask uint64
	pid  int32
	dir  handle
	name string
}

func openGroup() (fd int, err error) {
	const flags = unix.FAN_CLOEXEC | unix.FAN_NONBLOCK | unix.FAN_REPORT_DFID_NAME | unix.FAN_UNLIMITED_QUEUE | unix.FAN_UNLIMITED_MARKS
	fd, err = unix.FanotifyInit(flags, unix.O_RDONLY)
	if err != nil {
		return 0, fmt.Errorf("cannot use fanotify: %w", err)
	}
	return fd, nil
}

// mark follows no symbolic link.
func mark(group int, g gate, path string) (handle, error) {
	how := unix.OpenHow{Flags: unix.O_RDONLY | unix.O_DIRECTORY | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS}
	dir, err := unix.Openat2(unix.AT_FDCWD, path, &how)
	if err != nil {
		return handle{}, err
	}
	defer func() { _ = unix.Close(dir) }() // it was only looked at

	const onlyToCompare = 0x200 // AT_HANDLE_FID, with which a file system need not be exportable
	found, _, err := unix.NameToHandleAt(dir, "", unix.AT_EMPTY_PATH|onlyToCompare)
	if errors.Is(err, unix.EINVAL) { // before Linux 6.5
		found, _, err = unix.NameToHandleAt(dir, "", unix.AT_EMPTY_PATH)
	}
	if err != nil {
		return handle{}, err
	}
	_ = unix.FanotifyMark(g.group, unix.FAN_MARK_ADD, openEvents, dir, "") // without it, more writers are unknown
	return handle{found.Type(), string(found.Bytes())}, unix.FanotifyMark(group, unix.FAN_MARK_ADD, allEvents, dir, "")
}

// An eventHeader is a struct fanotify_event_metadata, and a struct fanotify_event_info_fid up to the bytes of its handle.
type eventHeader struct {
	unix.FanotifyEventMetadata
	InfoType, _ uint8
	InfoSize    uint16
	FileSystem  [2]int32
	HandleSize  uint32
	HandleKind  int32
}

var errEvents = errors.New("the kernel has dropped events, or has sent some of an unknown format")

func parseEvents(buffer []byte) (events []event, err error) {
	for len(buffer) > 0 {
		var h eventHeader
		size, err := binary.Decode(buffer, binary.NativeEndian, &h)
		isWhole := err == nil && int64(h.Event_len) <= int64(len(buffer)) && int64(size)+int64(h.HandleSize) <= int64(h.Event_len)
		if !isWhole || h.Mask&unix.FAN_Q_OVERFLOW != 0 || h.InfoType != unix.FAN_EVENT_INFO_TYPE_DFID_NAME {
			return nil, errEvents
		}
		rest := buffer[size:h.Event_len]
		name, _, _ := bytes.Cut(rest[h.HandleSize:], []byte{0})
		events = append(events, event{h.Mask, h.Pid, handle{h.HandleKind, string(rest[:h.HandleSize])}, string(name)})
		buffer = buffer[h.Event_len:]
	}
	return events, nil
}
