package runtime

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	goruntime "runtime"
	"strings"

	"github.com/opencontainers/runc/libcontainer"
	"golang.org/x/sys/unix"
)

// Images says what of a container goes to or comes from files: all that its processes are,
// in the form of criu, a program that has to be on this machine.
type Images struct {
	Dir         string // where the files are
	Work        string // for criu's logs; "" is Dir
	Leave       bool   // the container runs on after Checkpoint
	TCP         bool   // with connections that are open
	UnixSockets bool   // with connections to sockets outside
	Jobs        bool   // also of a shell's, whose terminal is elsewhere
	Locks       bool   // with locks on files
	Cgroups     string // soft, full, strict or ignore; "" is soft

	SkipInFlight bool           // without connections that are not open yet
	LinkRemap    bool           // with open files that have lost their name
	PreDump      bool           // only the memory, so that a later Checkpoint has less to do; the container runs on
	Parent       string         // the files of such an earlier one, from Dir
	Dedup        bool           // take pages out of those that are in these
	PageServer   netip.AddrPort // gets the memory in place of Dir
	Lazy         bool           // the memory follows when it is touched
	StatusFD     int            // gets a byte when it can be asked for; 0 is none
	Profile      string         // of a security module, for the restored processes: TYPE:NAME
	MountContext string         // and its label for their mounts
}

// ErrNoCriu says that there is no criu on this machine.
var ErrNoCriu = errors.New("there is no criu on this host; checkpoint and restore need it")

func (i Images) options() (*libcontainer.CriuOpts, error) {
	if _, err := exec.LookPath("criu"); err != nil {
		return nil, ErrNoCriu
	}
	i.Work = cmp.Or(i.Work, i.Dir)
	var server libcontainer.CriuPageServerInfo
	if i.PageServer.IsValid() {
		server.Address, server.Port = i.PageServer.Addr().String(), int32(i.PageServer.Port())
	}
	return &libcontainer.CriuOpts{
		ImagesDirectory: i.Dir, WorkDirectory: i.Work, LeaveRunning: i.Leave, TcpEstablished: i.TCP, ExternalUnixConnections: i.UnixSockets,
		ShellJob: i.Jobs, FileLocks: i.Locks, ManageCgroupsMode: i.Cgroups, StatusFd: cmp.Or(i.StatusFD, -1),
		TcpSkipInFlight: i.SkipInFlight, LinkRemap: i.LinkRemap, PreDump: i.PreDump, ParentImage: i.Parent, AutoDedup: i.Dedup,
		PageServer: server, LazyPages: i.Lazy, LsmProfile: i.Profile, LsmMountContext: i.MountContext,
		EmptyNs: unix.CLONE_NEWNET, // whoever gives a container its network does so again
	}, nil
}

// Checkpoint writes a container's processes to files, and ends them unless images.Leave is
// set.
func (r Runtime) Checkpoint(id string, images Images) error {
	container, status, err := r.find(id)
	if err != nil {
		return err
	}
	if status != libcontainer.Running && status != libcontainer.Paused {
		return fmt.Errorf("cannot checkpoint the container %s: it is %s", id, status)
	}
	options, err := images.options()
	if err != nil {
		return fmt.Errorf("cannot checkpoint the container %s: %w", id, err)
	}
	if err := os.MkdirAll(images.Dir, 0o700); err != nil {
		return err
	}
	if err := container.Checkpoint(options); err != nil {
		return fmt.Errorf("cannot checkpoint the container %s: %w%s", id, err, reason(options.WorkDirectory, "dump.log"))
	}
	return nil
}

// Restore makes a container of the files of another one, from a bundle like its. It runs at
// once; otherwise Restore is like Run.
func (r Runtime) Restore(id string, l Launch, images Images) (Process, error) {
	options, err := images.options()
	if err != nil {
		return Process{}, fmt.Errorf("cannot restore the container %s: %w", id, err)
	}
	return r.launch(id, l, func(c *libcontainer.Container, p *libcontainer.Process) error {
		goruntime.LockOSThread() // criu and its processes inherit from the thread
		defer goruntime.UnlockOSThread()
		punctual()
		if err := c.Restore(p, options); err != nil {
			return fmt.Errorf("%w%s", err, reason(options.WorkDirectory, "restore.log"))
		}
		return nil
	})
}

// reason finds in criu's log what went wrong first. That it cannot raise a limit for itself is
// no failure.
func reason(dir, file string) string {
	path := filepath.Join(dir, file)
	text, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	for line := range strings.Lines(string(text)) {
		if _, after, ok := strings.Cut(line, " Error ("); ok && !strings.Contains(after, "rlimit: ") {
			_, what, _ := strings.Cut(after, "): ")
			return fmt.Sprintf(": %s (%s)", strings.TrimSpace(what), path)
		}
	}
	return ""
}
