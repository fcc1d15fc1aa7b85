// Package next holds the small tools that start other programs or look for patterns. They
// need no library from elsewhere, but os/exec and regexp. They run as those of package
// early do, which does not pay for these.
//
// See docs/adr/0001-tables.md.
package next

import (
	"github.com/corebox-os/corebox/applets/containers/dockerinit"
	"github.com/corebox-os/corebox/applets/disk/blkid"
	"github.com/corebox-os/corebox/applets/disk/losetup"
	"github.com/corebox-os/corebox/applets/disk/lsblk"
	"github.com/corebox-os/corebox/applets/disk/mkswap"
	"github.com/corebox-os/corebox/applets/disk/mount"
	"github.com/corebox-os/corebox/applets/disk/swapon"
	"github.com/corebox-os/corebox/applets/files/find"
	"github.com/corebox-os/corebox/applets/files/xargs"
	initramfs "github.com/corebox-os/corebox/applets/node/init"
	"github.com/corebox-os/corebox/applets/shell/expr"
	"github.com/corebox-os/corebox/applets/shell/flock"
	"github.com/corebox-os/corebox/applets/shell/setsid"
	"github.com/corebox-os/corebox/applets/shell/timeout"
	"github.com/corebox-os/corebox/applets/shell/watch"
	"github.com/corebox-os/corebox/applets/system/ldd"
	"github.com/corebox-os/corebox/applets/system/modprobe"
	"github.com/corebox-os/corebox/applets/system/nsenter"
	"github.com/corebox-os/corebox/applets/system/pgrep"
	"github.com/corebox-os/corebox/applets/system/sysctl"
	"github.com/corebox-os/corebox/applets/system/timedatectl"
	"github.com/corebox-os/corebox/applets/terminal/less"
	"github.com/corebox-os/corebox/applets/terminal/vi"
	"github.com/corebox-os/corebox/applets/text/awk"
	"github.com/corebox-os/corebox/applets/text/column"
	"github.com/corebox-os/corebox/applets/text/grep"
	"github.com/corebox-os/corebox/applets/text/nl"
	"github.com/corebox-os/corebox/applets/text/numfmt"
	"github.com/corebox-os/corebox/applets/text/sed"
	"github.com/corebox-os/corebox/applets/text/shuf"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

func init() { Table.Take() }

// Table is sorted by name.
var Table = cli.Table{
	{Name: "awk", Group: "text", Summary: "Process text with an awk program", Main: awk.Main},
	{Name: "blkid", Group: "disk", Summary: "Identify the contents of block devices and images", Main: blkid.Main},
	{Name: "column", Group: "text", Summary: "Arrange text in columns", Main: column.Main},
	{Name: "docker-init", Group: "containers", Summary: "Run as PID 1 of a container: forward signals and reap zombies", Main: dockerinit.Main},
	{Name: "egrep", Group: "text", Summary: "Print the lines that match an extended regular expression", Main: grep.Main},
	{Name: "expr", Group: "shell", Summary: "Evaluate an expression", Main: expr.Main},
	{Name: "fgrep", Group: "text", Summary: "Print the lines that contain a fixed string", Main: grep.Main},
	{Name: "find", Group: "files", Summary: "Search directory trees for files", Main: find.Main},
	{Name: "flock", Group: "shell", Summary: "Run a program while holding a lock", Main: flock.Main},
	{Name: "grep", Group: "text", Summary: "Print the lines that match a pattern", Main: grep.Main},
	{Name: "init", Group: "node", Summary: "Find and verify the root file system, and start systemd", Main: initramfs.Main, NoLink: true},
	{Name: "insmod", Group: "system", Summary: "Load a kernel module from a file", Main: modprobe.Insmod},
	{Name: "ldd", Group: "system", Summary: "List the shared libraries that a program needs", Main: ldd.Main},
	{Name: "less", Group: "terminal", Summary: "Page through text", Main: less.Main},
	{Name: "losetup", Group: "disk", Summary: "Attach, detach and list loop devices", Main: losetup.Main},
	{Name: "lsblk", Group: "disk", Summary: "List block devices", Main: lsblk.Main},
	{Name: "lsmod", Group: "system", Summary: "List the loaded kernel modules", Main: modprobe.Lsmod},
	{Name: "mkswap", Group: "disk", Summary: "Format a swap area", Main: mkswap.Main},
	{Name: "modprobe", Group: "system", Summary: "Load or remove kernel modules and their dependencies", Main: modprobe.Main},
	{Name: "more", Group: "terminal", Summary: "Page through text", Main: less.Main},
	{Name: "mount", Group: "disk", Summary: "Mount file systems, or list mounts", Main: mount.Main},
	{Name: "nl", Group: "text", Summary: "Number lines", Main: nl.Main},
	{Name: "nsenter", Group: "system", Summary: "Run a program in the namespaces of another process", Main: nsenter.Main},
	{Name: "numfmt", Group: "text", Summary: "Convert numbers to and from forms such as 1.5M", Main: numfmt.Main},
	{Name: "pgrep", Group: "system", Summary: "Find processes by name or other attributes", Main: pgrep.Find},
	{Name: "pkill", Group: "system", Summary: "Signal processes by name or other attributes", Main: pgrep.Kill},
	{Name: "rmmod", Group: "system", Summary: "Remove kernel modules", Main: modprobe.Rmmod},
	{Name: "sed", Group: "text", Summary: "Edit a stream of text with a script", Main: sed.Main},
	{Name: "setsid", Group: "shell", Summary: "Run a program in a new session", Main: setsid.Main},
	{Name: "shuf", Group: "text", Summary: "Print lines in random order", Main: shuf.Main},
	{Name: "swapoff", Group: "disk", Summary: "Disable swap areas", Main: swapon.Off},
	{Name: "swapon", Group: "disk", Summary: "Enable or list swap areas", Main: swapon.Main},
	{Name: "sysctl", Group: "system", Summary: "Read and set kernel parameters", Main: sysctl.Main},
	{Name: "timedatectl", Group: "system", Summary: "Show or set the time zone and time synchronization", Main: timedatectl.Main},
	{Name: "timeout", Group: "shell", Summary: "Run a program with a time limit", Main: timeout.Main},
	{Name: "umount", Group: "disk", Summary: "Unmount file systems", Main: mount.Unmount},
	{Name: "vi", Group: "terminal", Summary: "Edit text files", Main: vi.Main},
	{Name: "watch", Group: "shell", Summary: "Run a command periodically", Main: watch.Main},
	{Name: "xargs", Group: "files", Summary: "Run commands with arguments from standard input", Main: xargs.Main},
}
