package egress

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// MetadataLabel is "true" for a container that may read the metadata service. It is no value of Label, because a boxd that
// does not know a value of Label refuses to start the container.
const MetadataLabel = "io.corebox.metadata"

// ClosesMetadata decides for a new container. It takes the labels of the request, because an image must not open the service.
func ClosesMetadata(labels map[string]string, byDefault bool) (bool, error) {
	value, isSet := labels[MetadataLabel]
	if !isSet {
		return byDefault, nil
	}
	isOpen, err := strconv.ParseBool(value)
	if err != nil {
		return false, fmt.Errorf("the label %s must be true or false, not %q", MetadataLabel, value)
	}
	if isOpen && labels[Label] != "" {
		return false, fmt.Errorf("the label %s closes the metadata service; remove that label, or %s", Label, MetadataLabel)
	}
	return !isOpen, nil
}

// MetadataVariable is the environment variable of boxd that names further metadata services.
const MetadataVariable = "COREBOX_METADATA_ADDRESSES"

const metadataServices = "169.254.169.254 " + // AWS, Azure, Google, Hetzner, DigitalOcean, Oracle, OpenStack and most others
	"fd00:ec2::254 " + // AWS
	"168.63.129.16 " + // Azure's WireServer
	"fd20:ce::254 " + // Google
	"192.0.0.192 fd00:c1::a9fe:a9fe " + // Oracle
	"100.100.100.200 " + // Alibaba
	"169.254.0.23 169.254.10.10 " + // Tencent
	"169.254.42.42 fd00:42::42 " + // Scaleway
	"fd00:a9fe:a9fe::1 " + // Akamai
	"fe80::a9fe:a9fe" // OpenStack and Akamai

// MetadataAddresses returns the addresses of the hosters' metadata services, and those in a value of MetadataVariable.
func MetadataAddresses(more string) (all []netip.Addr, err error) {
	for word := range strings.FieldsSeq(metadataServices + " " + strings.ReplaceAll(more, ",", " ")) {
		address, err := netip.ParseAddr(word)
		if err != nil {
			return nil, fmt.Errorf("cannot read %s: %q is no IP address", MetadataVariable, word)
		}
		all = append(all, address.Unmap().WithZone(""))
	}
	return all, nil
}
