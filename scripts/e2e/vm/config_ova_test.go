//go:build full

package vm_test

import (
	"encoding/xml"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

func configISO(t *testing.T, config string) string {
	iso := filepath.Join(t.TempDir(), "config.iso")
	command(t, exec.Command(build+"/corebox", "nodectl", "config", "iso", config, iso))
	return iso
}

// TestConfigProductionOVA boots the production image on the hardware that the appliance declares,
// with a config CD, and logs in on the console with the config's password. TestImageFormats reads its disk.
func TestConfigProductionOVA(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	command(t, exec.Command("tar", "-C", dir, "-xf", builtImage(t, "corebox.ova"), "corebox.ovf"))
	var ovf struct {
		Items []struct {
			ResourceType, VirtualQuantity int
			ResourceSubType               string
		} `xml:"VirtualSystem>VirtualHardwareSection>Item"`
	}
	if err := xml.Unmarshal([]byte(readConfig(t, dir+"/corebox.ovf")), &ovf); err != nil {
		t.Fatal(err)
	}
	hash := command(t, exec.Command("openssl", "passwd", "-6", "open sesame"))
	iso := configISO(t, writeConfig(t, dir+"/config", butaneHeader+"passwd:\n  users:\n    - name: core\n      password_hash: "+hash))
	config := vm.Config{Image: productionImage(t), DiskSize: "16G", Accel: "tcg,thread=single", Args: []string{"-cdrom", iso}}
	for _, item := range ovf.Items {
		const processor, memory, ethernet, controller = 3, 4, 10, 20 // CIM resource types
		switch item.ResourceType {
		case processor:
			config.Args = append(config.Args, "-smp", strconv.Itoa(item.VirtualQuantity))
		case memory:
			config.Memory = item.VirtualQuantity
		case ethernet:
			config.NICModel = strings.ToLower(item.ResourceSubType)
		case controller:
			config.DiskDevice = map[string]string{"vmware.sata.ahci": "ide-hd,bus=ide.0"}[item.ResourceSubType] // q35's
		}
	}
	n := boot(t, config)
	n.prints("nproc; grep -o '^.* /var ' /proc/mounts; basename $(readlink /sys/class/net/e*/device/driver)", "2\n/dev/sda6 /var \ne1000",
		"ss -ltn | grep :2379 | grep -v -e 127.0.0.1 -e ::1 | wc -l", "0", settled, "")
	for _, step := range [][2]string{{"", "login: "}, {"core", "Password: "}, {"open sesame", `core@corebox:~\$`}} {
		if err := n.Console.Send(step[0] + "\r"); err != nil {
			t.Fatal(err)
		}
		n.expect(step[1])
	}
}
