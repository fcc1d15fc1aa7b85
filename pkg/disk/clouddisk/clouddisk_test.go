//go:build !client

package clouddisk

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

func TestLinks(t *testing.T) {
	scsi := func(controller, lun string) string {
		return "VMBUS:01/" + controller + "/host1/target1:0:0/1:0:0:" + lun + "/block/sdc"
	}
	const tail = "-1e82-4818-a1c3-63d806ec15bb"
	for _, c := range []struct{ dir, model, namespace, vendorData, disk, partition string }{
		{"nvme1n1", "Amazon Elastic Block Store", "1", "/dev/sdf   ", "sdf", "sdf2"},
		{"nvme0n1", "Amazon Elastic Block Store", "1", "sda1", "sda", "sda2"},
		{"nvme1n1", "Amazon Elastic Block Store", "1", "../null", "error", "error"},
		{"nvme0n2", "nvme_card-pd", "2", `{"device_name":"data-1","disk_type":"PERSISTENT"}`, "disk/by-id/google-data-1", "disk/by-id/google-data-1-part2"},
		{"nvme0n2", "nvme_card-pd", "2", `{"device_name":"a b"}`, "error", "error"},
		{"nvme0n2", "nvme_card", "2", "", "disk/by-id/google-local-nvme-ssd-1", "disk/by-id/google-local-nvme-ssd-1-part2"},
		{"nvme4n1", "nvme_card3", "1", "", "disk/by-id/google-local-nvme-ssd-3", "disk/by-id/google-local-nvme-ssd-3-part2"},
		{"nvme0n1", "MSFT NVMe Accelerator v1.0", "1", "", "disk/azure/os disk/azure/root", "disk/azure/os-part2 disk/azure/root-part2"},
		{"nvme0n5", "MSFT NVMe Accelerator v1.0", "5", "", "disk/azure/data/by-lun/3", "disk/azure/data/by-lun/3-part2"},
		{"nvme0n1", "another", "1", "", "", ""},
		{scsi("00000000-0001-8899-0000-000000000000", "0"), "", "", "", "disk/azure/resource", "disk/azure/resource-part2"},
		{scsi("f8b3781a"+tail, "0"), "", "", "", "disk/azure/os disk/azure/root", "disk/azure/os-part2 disk/azure/root-part2"},
		{scsi("f8b3781a"+tail, "2"), "", "", "", "", ""},
		{scsi("f8b3781b"+tail, "0"), "", "", "", "disk/azure/data/by-lun/0 disk/azure/scsi1/lun0", "disk/azure/data/by-lun/0-part2 disk/azure/scsi1/lun0-part2"},
		{scsi("12345678"+tail, "0"), "", "", "", "", ""},
	} {
		dir := filepath.Join(t.TempDir(), c.dir)
		for name, text := range map[string]string{"nsid": c.namespace, "device/model": c.model + "  \n", "p2/partition": "2\n"} {
			require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		}
		identify := func(namespace uint32) ([]byte, error) {
			data := make([]byte, 4096)
			copy(data[map[uint32]int{0: 3072, 2: 384}[namespace]:], c.vendorData)
			return data, nil
		}
		for path, want := range map[string]string{dir: c.disk, dir + "/p2": c.partition} {
			links, err := Links(path, identify)
			if err != nil {
				links = append(links, "error")
			}
			require.Equal(t, want, strings.Join(links, " "), c)
		}
	}
}

func TestAdminCommandHasTheKernelsLayout(t *testing.T) {
	var c adminCommand
	require.Equal(t, []uintptr{4, 24, 36, 40, 72},
		[]uintptr{unsafe.Offsetof(c.namespace), unsafe.Offsetof(c.data), unsafe.Offsetof(c.dataSize), unsafe.Offsetof(c.structure), unsafe.Sizeof(c)})
}
