// Package clouddisk finds the names that EC2, Google and Azure document for a disk, where udev's
// rules cannot work them out. 65-cloud.rules calls it through nodectl.
package clouddisk

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// Identify returns the 4096 bytes of NVMe's Identify data: of a namespace or, for 0, of the controller.
type Identify func(namespace uint32) ([]byte, error)

// Links returns the symlinks below /dev for a disk or a partition, given its directory in sysfs.
func Links(dir string, identify Identify) ([]string, error) {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return nil, err
	}
	partition := attribute(dir, "partition")
	if partition != "" {
		dir = filepath.Dir(dir)
	}
	links, err := diskLinks(dir, identify)
	for i, link := range links {
		switch {
		case partition == "":
		case strings.HasPrefix(link, "disk/"):
			links[i] += "-part" + partition
		default:
			links[i] += partition
		}
	}
	return links, err
}

func attribute(dir, name string) string {
	text, _ := os.ReadFile(filepath.Join(dir, name)) // not every device has it
	return strings.TrimSpace(string(text))
}

func diskLinks(dir string, identify Identify) ([]string, error) {
	namespace, err := strconv.ParseUint(attribute(dir, "nsid"), 10, 32)
	if err != nil {
		return azureSCSI(dir), nil
	}
	model := attribute(dir, "device/model")
	controller, isGoogle := strings.CutPrefix(model, "nvme_card")
	switch {
	case model == "Amazon Elastic Block Store":
		return amazon(identify)
	case model == "nvme_card-pd":
		return google(identify, uint32(namespace))
	case isGoogle: // a local SSD, numbered across the controllers
		number, _ := strconv.ParseUint(controller, 10, 32) // the only controller has no number
		return []string{fmt.Sprint("disk/by-id/google-local-nvme-ssd-", number+namespace-1)}, nil
	case !strings.HasPrefix(model, "MSFT NVMe Accelerator"):
		return nil, nil
	case namespace == 1:
		return []string{"disk/azure/os", "disk/azure/root"}, nil
	}
	return []string{fmt.Sprint("disk/azure/data/by-lun/", namespace-2)}, nil
}

// amazon returns the device name of the volume's attachment, such as sdf.
func amazon(identify Identify) ([]string, error) {
	const nameAt, nameSize = 3072, 32
	data, err := identify(0)
	if err != nil {
		return nil, err
	}
	name := strings.TrimPrefix(strings.Trim(string(data[nameAt:][:nameSize]), " \x00"), "/dev/")
	parts := regexp.MustCompile(`^((?:sd|xvd)[a-z]+)[0-9]*$`).FindStringSubmatch(name) // a root volume may be called sda1
	if parts == nil {
		return nil, fmt.Errorf("cannot use the device name %q", name)
	}
	return parts[1:], nil
}

func google(identify Identify, namespace uint32) ([]string, error) {
	const vendorAt = 384
	data, err := identify(namespace)
	if err != nil {
		return nil, err
	}
	var disk struct {
		Name string `json:"device_name"`
	}
	if err := json.NewDecoder(bytes.NewReader(data[vendorAt:])).Decode(&disk); err != nil {
		return nil, fmt.Errorf("cannot read the disk's name: %w", err)
	}
	if !regexp.MustCompile(`^[\w.-]+$`).MatchString(disk.Name) {
		return nil, fmt.Errorf("cannot use the device name %q", disk.Name)
	}
	return []string{"disk/by-id/google-" + disk.Name}, nil
}

// azureSCSI goes by the fixed IDs of Azure's controllers on VMBus, and gives the names of both of
// Microsoft's sets of rules.
func azureSCSI(dir string) []string {
	const generation2, data = `f8b3781([a-d])-1e82-4818-a1c3-63d806ec15bb`, "bcd"
	place := regexp.MustCompile(`/(?:00000000-000([01])-[0-9a-f-]+|` + generation2 + `)/host\d+/target[\d:]+/\d+:\d+:\d+:(\d+)/block/`).FindStringSubmatch(dir)
	if place == nil {
		return nil
	}
	ide, controller, lun := place[1], place[2], place[3]
	system := ide // the boot disk is 0, and the temporary disk 1
	if controller == "a" {
		system = lun
	}
	switch {
	case system == "0":
		return []string{"disk/azure/os", "disk/azure/root"}
	case system == "1":
		return []string{"disk/azure/resource"}
	case system != "":
		return nil
	}
	return []string{"disk/azure/data/by-lun/" + lun, fmt.Sprintf("disk/azure/scsi%d/lun%s", strings.Index(data, controller)+1, lun)}
}
