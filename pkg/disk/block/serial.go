package block

import (
	"os"
	"path/filepath"
	"strings"
)

// scsiSerial returns the serial number of a SCSI or SATA disk, from its page of vital product data.
func scsiSerial(dir string) string {
	const headerSize = 4
	page, _ := os.ReadFile(filepath.Join(dir, "device/vpd_pg80")) // other devices have none
	return strings.Trim(string(page[min(headerSize, len(page)):]), " \x00")
}
