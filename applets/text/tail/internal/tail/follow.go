package tail

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// A File is one that is followed.
type File struct {
	Name string
	File *os.File // nil while there is none of that name
}

// A Follower writes what is added to files.
type Follower struct {
	Files   []*File
	ByName  bool                                 // open the name again when another file has taken it
	Write   func(name string, r io.Reader) error // prints what r holds, which may be nothing
	Notice  func(error)                          // told of files that go, come back or shrink
	watcher int                                  // inotify, or -1
}

// Run follows the files until output is closed, a write fails, or no file is left.
func (f *Follower) Run(output *os.File) error {
	var err error
	if f.watcher, err = unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK); err != nil {
		f.watcher = -1
	}
	defer unix.Close(f.watcher)
	for _, file := range f.Files {
		f.watch(file)
	}
	for {
		left := f.ByName
		for _, file := range f.Files {
			if f.ByName {
				f.reopen(file)
			}
			if file.File == nil {
				continue
			}
			left = true
			f.rewind(file)
			if err := f.Write(file.Name, file.File); err != nil {
				return err
			}
		}
		if !left || !f.wait(output) {
			return nil
		}
	}
}

// watch asks the kernel to tell of changes to a file, and of files that take its name.
func (f *Follower) watch(file *File) {
	if f.watcher < 0 {
		return
	}
	unix.InotifyAddWatch(f.watcher, file.Name, unix.IN_MODIFY|unix.IN_ATTRIB)
	if f.ByName {
		unix.InotifyAddWatch(f.watcher, filepath.Dir(file.Name), unix.IN_CREATE|unix.IN_MOVED_TO|unix.IN_MOVED_FROM|unix.IN_DELETE)
	}
}

// wait returns when a file may have changed, and false when nobody reads output.
func (f *Follower) wait(output *os.File) bool {
	// Changes by other machines, as on NFS, are not told of, hence the time limit.
	limit := time.Second
	polled := []unix.PollFd{{Fd: int32(output.Fd())}, {Fd: int32(f.watcher), Events: unix.POLLIN}}
	if _, err := unix.Poll(polled, int(limit.Milliseconds())); err != nil && err != unix.EINTR {
		time.Sleep(limit)
	}
	for events := make([]byte, 4096); polled[1].Revents != 0; {
		if n, err := unix.Read(f.watcher, events); n <= 0 || err != nil {
			break
		}
	}
	return polled[0].Revents&(unix.POLLERR|unix.POLLHUP|unix.POLLNVAL) == 0
}

// reopen opens the file that has the name now, when it is another one.
func (f *Follower) reopen(file *File) {
	info, err := os.Stat(file.Name)
	if err != nil {
		if file.File != nil {
			f.Write(file.Name, file.File) // what was added before it went
			file.File.Close()
			file.File = nil
			f.Notice(fmt.Errorf("%s has disappeared; waiting for it to reappear", file.Name))
		}
		return
	}
	if file.File != nil {
		old, err := file.File.Stat()
		if err != nil || os.SameFile(old, info) {
			return
		}
		f.Write(file.Name, file.File)
		file.File.Close()
		file.File = nil
	}
	next, err := os.Open(file.Name)
	if err != nil {
		return
	}
	file.File = next
	f.Notice(fmt.Errorf("%s was replaced; following the new file", file.Name))
	f.watch(file)
}

// rewind goes back to the start of a file that has become shorter.
func (f *Follower) rewind(file *File) {
	info, err := file.File.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return
	}
	if at, err := file.File.Seek(0, io.SeekCurrent); err == nil && info.Size() < at {
		f.Notice(fmt.Errorf("%s was truncated; following it from the start", file.Name))
		file.File.Seek(0, io.SeekStart)
	}
}
