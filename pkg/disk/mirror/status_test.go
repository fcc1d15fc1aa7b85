package mirror

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// withMembers imitates sysfs. A member is a partition's name, a space, and md's flags.
func withMembers(t *testing.T, members ...string) Node {
	n := Node(t.TempDir())
	files := map[string]string{sysDir + "/sync_completed": "250 / 1000\n"}
	for _, member := range members {
		name, flags, _ := strings.Cut(member, " ")
		files[sysDir+"/dev-"+name+"/state"] = flags + "\n"
		if !strings.HasPrefix(name, "sdz") { // unplugged
			files["/sys/class/block/"+name+"/dev"] = ""
		}
	}
	require.NoError(t, os.MkdirAll(n.path(Dir), 0o755))
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(n.path(name)), 0o755))
		require.NoError(t, os.WriteFile(n.path(name), []byte(text), 0o644))
	}
	return n
}

func TestProblem(t *testing.T) {
	for _, c := range []struct{ members, noted, want string }{
		{"sda6 in_sync|sdb6 in_sync", "", "<nil>"},
		{"sda6 in_sync|sdb6 in_sync", "/dev/sdc", "<nil>"},
		{"sda6 in_sync|sdb6 in_sync", "/dev/sdb", "degraded: /dev/sdb has a note"},
		{"sda6 in_sync|sdb6 in_sync,write_error,want_replacement", "", "/dev/sdb has bad blocks"},
		{"sda6 in_sync", "", "degraded: to restore it"},
		{"sda6 in_sync", "/dev/sdb", "/dev/sdb has a note; to restore it"},
		{"sdp6 in_sync|nvme1n1p6 faulty,write_error", "", "/dev/nvme1n1 has failed; to restore it"},
		{"sda6 in_sync|sdz6 in_sync", "", "/dev/sdz has failed"},
		{"sda6 in_sync|sdp6 spare", "", "/dev/sdp is being rebuilt (25%)"},
	} {
		n := withMembers(t, strings.Split(c.members, "|")...)
		if c.noted != "" {
			require.NoError(t, n.Note(c.noted, fmt.Errorf("has a note")))
		}
		if got := fmt.Sprint(n.Status().Problem()); !strings.Contains(got, c.want) {
			t.Errorf("%s, %s: got %q, want %q", c.members, c.noted, got, c.want)
		}
	}
	if n := Node(t.TempDir()); n.Active() || n.Status().Problem() == nil {
		t.Error("a node without an array has a working mirror")
	}
}

func TestBootFromAReplacedDiskIsAProblem(t *testing.T) {
	n := withMembers(t, "sdb6 in_sync", "sdc6 in_sync")
	require.NoError(t, n.Note("/dev/sda", fmt.Errorf("is old")))
	require.NoError(t, n.NoteBooted("/dev/sda"))
	if got := fmt.Sprint(n.Status().Problem()); !strings.Contains(got, "/dev/sda is old, and the node has booted from it; power off") {
		t.Error(got)
	}
}

func TestListedBadBlocksAreAProblem(t *testing.T) {
	n := withMembers(t, "sda6 in_sync", "sdb6 in_sync")
	require.NoError(t, os.WriteFile(n.path(sysDir, "dev-sda6", "bad_blocks"), []byte("40960 8\n"), 0o644))
	if got := fmt.Sprint(n.Status().Problem()); !strings.Contains(got, "/dev/sda has bad blocks") {
		t.Error(got)
	}
}

func TestCheckReachesAll(t *testing.T) {
	for _, c := range []struct{ members, noted, want string }{
		{"sda6 in_sync|sdb6 in_sync", "", "<nil>"},
		{"sda6 in_sync|sdb6 spare", "", "<nil>"},
		{"sda6 in_sync|sdb6 in_sync", "/dev/sda", "<nil>"},
		{"sda6 in_sync", "", "<nil>"},
		{"sda6 in_sync|sdb6 faulty", "", "/dev/sdb is not in the mirror"},
		{"sda6 in_sync|sdb6 in_sync", "/dev/sdc", "/dev/sdc is not in the mirror"},
	} {
		n := withMembers(t, strings.Split(c.members, "|")...)
		if c.noted != "" {
			require.NoError(t, n.Note(c.noted, fmt.Errorf("has a note")))
		}
		if got := fmt.Sprint(n.Status().CheckReachesAll()); !strings.Contains(got, c.want) {
			t.Errorf("%s, %s: got %q, want %q", c.members, c.noted, got, c.want)
		}
	}
}

func TestRebuildEndsADisksProblem(t *testing.T) {
	n := withMembers(t, "sda6 in_sync", "sdb6 spare")
	require.NoError(t, n.Note("/dev/sdb", fmt.Errorf("is stale")))
	require.NoError(t, n.Note("/dev/sdb", nil))
	const want = "the mirror of the boot disk is degraded: /dev/sdb is being rebuilt (25%)"
	if got := fmt.Sprint(n.Status().Problem()); !n.Active() || got != want {
		t.Errorf("active: %t; %s", n.Active(), got)
	}
}

func TestAHalfThatIsAttachedLaterIsListed(t *testing.T) {
	const ours, other = "6f3a9c1e-2b4d-4e5f-8a70-1c2d3e4f5a6b", "0fc63daf-8483-4772-8e79-3d69d8477de4"
	n := withMembers(t, "sda6 in_sync")
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(n.path(name)), 0o755))
		require.NoError(t, os.WriteFile(n.path(name), []byte(text+"\n"), 0o644))
	}
	attach := func(name, number, uuid string) {
		write("/sys/class/block/"+name+"/partition", "6")
		write("/sys/class/block/"+name+"/dev", number)
		write("/run/udev/data/b"+number, "E:ID_FS_UUID="+uuid+"\nE:ID_FS_TYPE=linux_raid_member")
	}
	write(sysDir+"/uuid", ours)
	attach("sda6", "8:6", ours)
	attach("sdb6", "8:22", other)
	require.Len(t, n.Status().Disks, 1)

	attach("sdc6", "8:38", ours)
	require.ErrorContains(t, n.Status().Problem(), "/dev/sdc has a half")
	require.ErrorContains(t, n.Status().CheckReachesAll(), "/dev/sdc is not in the mirror")
}
