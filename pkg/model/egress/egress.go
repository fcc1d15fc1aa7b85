// Package egress has the labels that tell boxd where a container may not connect to. A deploy sets Label.
// Any other container is kept from the metadata service, unless it has MetadataLabel.
package egress

import "fmt"

// Label has one of the values below.
const Label = "io.corebox.egress"

const (
	// NoMetadata keeps a container from the hoster's metadata service. DNS and NTP at its address still work.
	NoMetadata = "no-metadata"
	// Confined keeps a container from everything outside its own application, as in a rehearsal. That includes the metadata service.
	Confined = "confined"
)

// Check takes a value of Label, or "" for none.
func Check(value string) error {
	if value != "" && value != NoMetadata && value != Confined {
		return fmt.Errorf("the label %s must be %s or %s, not %q", Label, NoMetadata, Confined, value)
	}
	return nil
}
