package takeover

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/slotdir"
	"github.com/corebox-os/corebox/pkg/node/source"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A madeServer is a generated server of plain files. Each step that adds a part also notes, from what it has
// done and not from the survey, what the plan must say about it.
type madeServer struct {
	Server
	t       *testing.T
	random  *rand.Rand
	request Request
	devices int
	uefi    bool

	steps     []string
	says      []string // patterns
	neverSays []string
	fstab     []string // the node's lines
	mirrors   bool
}

func (m *madeServer) choose(what string, alternatives ...string) string {
	choice := alternatives[m.random.IntN(len(alternatives))]
	m.steps = append(m.steps, what+": "+choice)
	return choice
}

func (m *madeServer) writeAt(name string, offset int64, data string) {
	require.NoError(m.t, os.MkdirAll(filepath.Dir(m.path(name)), 0o755))
	f, err := os.OpenFile(m.path(name), os.O_WRONLY|os.O_CREATE, 0o644)
	require.NoError(m.t, err)
	_, err = f.WriteAt([]byte(data), offset)
	require.NoError(m.t, cmp.Or(err, f.Close()))
}

func (m *madeServer) add(name, text string) {
	old, _ := os.ReadFile(m.path(name)) // it may be new
	m.writeAt(name, int64(len(old)), text)
}

// device adds a block device. The directory of a partition is below that of its disk.
func (m *madeServer) device(dir string, parents ...string) {
	m.devices++
	name := filepath.Base(dir)
	dir = "/sys/class/block/" + dir
	m.add(dir+"/dev", fmt.Sprint("8:", m.devices))
	m.add(dir+"/size", "16777216")
	m.writeAt("/dev/"+name, 1<<20, "\x00")
	for _, parent := range parents {
		m.add(dir+"/slaves/"+parent+"/dev", "")
	}
}

// disk adds a disk and, unless it is to be bare, a partition. It returns the device for a file system.
func (m *madeServer) disk(name, table string) string {
	m.device(name)
	m.add("/sys/class/block/"+name+"/device/serial", "serial-"+name)
	if table == "bare" {
		return name
	}
	m.writeAt("/dev/"+name, 446, "\x00\x00\x00\x00\x83\x00\x00\x00\x00\x08\x00\x00\x00\x08")
	m.writeAt("/dev/"+name, 510, "\x55\xaa")
	if table == "bootable" && m.uefi {
		m.writeAt("/dev/"+name, 462, "\x00\x00\x00\x00\xef\x00\x00\x00\x00\x10\x00\x00\x00\x08")
	} else if table == "bootable" {
		m.writeAt("/dev/"+name, 0, "\xeb\x63\x90")
	}
	m.device(name + "/" + name + "1")
	m.add("/sys/class/block/"+name+"/"+name+"1/partition", "1")
	require.NoError(m.t, os.Symlink(name+"/"+name+"1", m.path("/sys/class/block/"+name+"1")))
	return name + "1"
}

// mount gives a device the superblock of an ext2 whose UUID begins with a byte.
func (m *madeServer) mount(device, dir string, id byte) {
	m.writeAt("/dev/"+device, 1024+56, "\x53\xef")
	m.writeAt("/dev/"+device, 1024+104, string([]byte{id}))
	escaped := strings.ReplaceAll(dir, " ", `\040`)
	number := m.read("/sys/class/block/" + device + "/dev")
	m.add("/proc/self/mountinfo", fmt.Sprintf("1 0 %s / %s rw,noatime - ext2 /dev/%s rw,errors=continue\n", number, escaped, device))
}

// array gives the members md's superblock. It returns "" if the array is not assembled.
func (m *madeServer) array(name string, level uint32, isAssembled bool, members ...string) string {
	for _, member := range members {
		m.writeAt("/dev/"+member, 4096, "\xfc\x4e\x2b\xa9\x01")
		m.writeAt("/dev/"+member, 4096+16, name)
		m.writeAt("/dev/"+member, 4096+72, string(binary.LittleEndian.AppendUint32(nil, level)))
		m.writeAt("/dev/"+member, 4096+144, "\x08")
	}
	if !isAssembled {
		return ""
	}
	m.device(name, members...)
	m.add("/sys/class/block/"+name+"/md/level", fmt.Sprint("raid", level))
	return name
}

// pool joins two partitions. It returns the device for the root file system, or "" if there is none to make.
func (m *madeServer) pool(kind string, members ...string) string {
	system, level, _ := strings.Cut(kind, " ")
	switch system {
	case "raid0":
		return m.array("md0", 0, true, members...)
	case "btrfs":
		for _, member := range members {
			m.writeAt("/dev/"+member, 64<<10+32, "\xbb")
			m.writeAt("/dev/"+member, 64<<10+64, "_BHRfS_M")
			m.add("/sys/fs/btrfs/bb000000-0000-0000-0000-000000000000/devices/"+member+"/dev", "")
		}
		m.add("/sys/fs/btrfs/bb000000-0000-0000-0000-000000000000/allocation/data/"+level+"/used_bytes", "1")
		m.add("/proc/self/mountinfo", "1 0 0:30 /@ / rw - btrfs "+m.path("/dev/sda1")+" rw,subvol=/@\n")
		return ""
	case "zfs":
		for _, member := range members {
			m.writeAt("/dev/"+member, 16<<10+20, "\x00\x00\x00\x07version")
		}
		m.add("/proc/self/mountinfo", "1 0 0:30 / / rw - zfs rpool/ROOT rw\n")
		return ""
	}
	if kind != "lvm raid1" {
		return m.array("md0", 1, kind != "raid1 in a rescue system", members...)
	}
	for i, member := range members {
		m.device(fmt.Sprint("dm-", i+1), member)
		m.add(fmt.Sprintf("/sys/class/block/dm-%d/dm/name", i+1), fmt.Sprint("vg-root_rmeta_", i))
	}
	m.device("dm-0", "dm-1", "dm-2")
	return "dm-0"
}

func (m *madeServer) expect(holds bool, pattern string) {
	if holds {
		m.says = append(m.says, pattern)
	} else {
		m.neverSays = append(m.neverSays, pattern)
	}
}

func (m *madeServer) addRoot() {
	kind := m.choose("root", "plain", "raid1", "raid1", "raid0", "lvm on raid1", "raid1 in a rescue system", "lvm raid1", "btrfs raid1", "btrfs raid0", "zfs raid1", "bare", "no loader")
	table := cmp.Or(map[string]string{"bare": "bare", "no loader": "table"}[kind], "bootable")
	first, hasLoader := m.disk("sda", table), table == "bootable"
	m.expect(!hasLoader, `warning +\S+sda has no boot loader`)
	atLinode := m.choose("hoster", "Linode", "Hetzner") == "Linode"
	m.add("/sys/class/dmi/id/sys_vendor", map[bool]string{true: "Linode", false: "Hetzner"}[atLinode])
	m.expect(atLinode && !hasLoader, "Direct Disk")
	fromNetwork := m.uefi && m.choose("started from", "disk", "network") == "network"
	if fromNetwork {
		const variable = "/sys/firmware/efi/efivars/%s-8be4df61-93ca-11d2-aa0d-00e098032b8c"
		m.add(fmt.Sprintf(variable, "BootCurrent"), "\x06\x00\x00\x00\x03\x00")
		m.add(fmt.Sprintf(variable, "Boot0003"), "\x07\x00\x00\x00\x01\x00\x00\x00\x04\x00P\x00X\x00E\x00\x00\x00\x7f\xff\x04\x00")
	}
	m.expect(fromNetwork && hasLoader, `warning .*from the network`)

	root, isRedundant := first, strings.Contains(kind, "raid1")
	if strings.Contains(kind, "raid") {
		root = m.pool(kind, first, m.disk("sdb", "bootable"))
		second := m.choose("second disk", "wiped", "wiped", "spared", "wiped, with other sectors")
		if second != "spared" {
			m.request.Wipe = []string{"sdb"}
		}
		if second == "wiped, with other sectors" {
			m.add("/sys/class/block/sdb/queue/logical_block_size", "4096")
		}
		m.mirrors = isRedundant && second == "wiped"
		m.expect(second == "spared", `warning +\S+sdb shares an array`)
	}
	m.expect(m.mirrors, `mirror +\S+sda and \S+sdb`)
	m.expect(isRedundant && !m.mirrors, `warning .*one failed disk will lose all`)
	if kind == "lvm on raid1" {
		m.device("dm-0", root)
		root = "dm-0"
	}
	if root != "" {
		m.mount(root, "/", 1)
	}
}

// addData returns a directory on a disk that is not erased, or "".
func (m *madeServer) addData() string {
	kind := m.choose("data", "none", "partition", "bare", "array", "wiped")
	if kind == "none" {
		m.expect(false, "(?m)^mounts")
		return ""
	}
	targets := map[string]string{"/mnt/my data": `/mnt/my\040data`, "/srv": "/srv", "/data": "/mnt/data", "/var/lib/docker": "/mnt/var/lib/docker", "/home": "/mnt/home"}
	dir := m.choose("mounted on", "/mnt/my data", "/srv", "/data", "/var/lib/docker", "/home")
	device := m.disk("sdc", map[bool]string{true: "bare", false: "table"}[kind == "bare"])
	if kind == "array" {
		device = m.array("md1", 1, true, device, m.disk("sdd", "table"))
	}
	m.mount(device, dir, 0xda)
	isCarried := kind == "partition" || kind == "bare"
	m.expect(isCarried, `mounts +/dev/`+device)
	m.expect(kind == "array", "the mount of /dev/md1 on "+dir)
	if isCarried {
		m.fstab = []string{"UUID=da000000-0000-0000-0000-000000000000 " + targets[dir] + " ext2 noatime,nofail 0 0"}
	}
	if kind == "wiped" {
		m.request.Wipe = append(m.request.Wipe, "sdc")
		return ""
	}
	return dir
}

func (m *madeServer) addRest(spared string) {
	switch m.choose("engine", "none", "docker", "docker elsewhere", "docker with an option", "podman", "k3s") {
	case "docker":
		m.addDocker("/var/lib/docker", spared == "/var/lib/docker")
	case "docker elsewhere":
		m.add("/etc/docker/daemon.json", `{"data-root": "/srv/engine"}`)
		m.addDocker("/srv/engine", spared == "/srv")
	case "docker with an option":
		m.add("/run/docker.pid", "7")
		m.add("/proc/7/cmdline", "dockerd\x00--data-root"+m.choose("separator", "=", "\x00")+"/data/engine\x00-H\x00fd://\x00")
		m.addDocker("/data/engine", spared == "/data")
	case "k3s":
		m.add("/var/log/pods/shop_db_1/db/0.log", "")
		m.add("/var/lib/rancher/k3s/storage/pvc-1_shop_db/file", "")
		m.says = append(m.says, `erases +pods of Kubernetes: shop_db_1\n +volumes of Kubernetes: pvc-1_shop_db\n`)
	case "podman":
		const root = "/home/ann/.local/share/containers/storage"
		m.add(root+"/overlay-containers/containers.json", `[{"names": ["blog"]}]`)
		m.add(root+"/volumes/posts/_data/file", "")
		m.says = append(m.says, fate(spared == "/home")+` +containers of Podman: blog\n +volumes of Podman: posts\n`)
	default:
		m.expect(false, "containers of")
	}
	hasShare, hasSwap := m.choose("share", "none", "nfs") == "nfs", m.choose("swap", "none", "file") == "file"
	if hasShare {
		m.add("/etc/fstab", "nas:/backups /backups nfs noauto 0 0\n")
	}
	if hasSwap {
		m.add("/proc/swaps", "Filename Type\n/swapfile file\n")
	}
	m.expect(hasShare, "the mount of nas:/backups on /backups")
	m.expect(hasSwap, "the swap space on /swapfile")
}

func fate(isSpared bool) string { return map[bool]string{true: "unused", false: "erases"}[isSpared] }

func (m *madeServer) addDocker(root string, isSpared bool) {
	m.add(root+"/containers/0a/config.v2.json", `{"Name": "/shop-db-1", "MountPoints": {"/up": {"Type": "bind", "Source": "/opt/uploads", "RW": true}}}`)
	for _, file := range []string{root + "/volumes/metadata.db", root + "/volumes/shop_db/_data/a", root + "/volumes/" + strings.Repeat("e", 64) + "/_data/a", "/opt/uploads/a"} {
		m.add(file, "")
	}
	m.says = append(m.says, fate(isSpared)+` +containers of Docker: shop-db-1\n +volumes of Docker: shop_db, and 1 more\n`, "write to: /opt/uploads")
}

// TestGeneratedServers holds that the plan names all that a server would lose, and nothing that it keeps.
func TestGeneratedServers(t *testing.T) {
	first, deadline := need.Seed(t), time.Now().Add(need.Time(t))
	for i := uint64(0); i < 150 || time.Now().Before(deadline); i++ {
		m := newMadeServer(t)
		m.random = rand.New(rand.NewPCG(first, i))
		m.uefi = m.choose("firmware", "BIOS", "UEFI") == "UEFI"
		if m.uefi {
			require.NoError(t, os.MkdirAll(m.path("/sys/firmware/efi/efivars"), 0o755))
		}
		m.addRoot()
		m.addRest(m.addData())
		m.check()
		require.NoError(t, os.RemoveAll(m.root))
	}
}

func (m *madeServer) check() {
	var plan strings.Builder
	i := Installation{Request: m.request, Say: func(line string) { plan.WriteString(line + "\n") }, Confirm: func(string) error { return nil }}
	old := Login{port: 22, keys: []string{publicKey}}
	f, err := m.survey(query{Disks: append([]string{i.Disk}, i.Wipe...)})
	require.NoError(m.t, err, m.steps)
	f.HostKeys = 1
	o, err := i.plan(old, f, needs{})
	require.NoError(m.t, err, m.steps)
	require.NoError(m.t, i.ask(old, f, o, slotdir.Slot{}))
	for _, pattern := range m.says {
		require.Regexp(m.t, pattern, plan.String(), m.steps)
	}
	for _, pattern := range m.neverSays {
		require.NotRegexp(m.t, pattern, plan.String(), m.steps)
	}
	require.Equal(m.t, m.mirrors, o.Mirror != "", m.steps)
	for name, data := range o.files(nil) {
		m.add(name, string(data))
	}
	seed, err := source.NoCloud(os.DirFS(m.path(espDir + "/" + source.SeedDir)))
	require.NoError(m.t, err)
	require.NotEmpty(m.t, seed.Keys)
	carried := strings.ReplaceAll(m.read(espDir+"/"+source.SeedDir+"/files"), `\\`, `\`)
	require.Equal(m.t, len(m.fstab) > 0, strings.Contains(carried, "/etc/fstab"), m.steps)
	require.False(m.t, slices.ContainsFunc(m.fstab, func(line string) bool { return !strings.Contains(carried, line) }), "%s %s", carried, m.steps)
}
