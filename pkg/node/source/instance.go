//go:build !client

package source

import (
	"cmp"
	"context"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// An instance is the kind of source that names it, followed by its ID.
const (
	byDrive     = "drive "
	byCloud     = "cloud "
	byGuestInfo = "guestinfo "
)

// instanceIn returns "" for the ID of corebox's own seeds, which all nodes share.
func instanceIn(kind string, metadata *document.Node) string {
	id := cmp.Or(metadata.Get("instance-id").Value(), metadata.Get("uuid").Value())
	if id == "" || id == "corebox" {
		return ""
	}
	return kind + id
}

// Instance names the VM that the data is for, or is "" if its source has no such name. For a cloud
// it is incomplete, and any result of CurrentInstance is the same instance.
func (d Data) Instance() string { return d.instance }

// CurrentInstance asks the source of an earlier instance again. It returns that if the source is
// gone. cloned says that the source names another.
func (h Host) CurrentInstance(ctx context.Context, earlier string) (current string, cloned bool, err error) {
	p := h.platform()
	switch {
	case strings.HasPrefix(earlier, byDrive):
		var data Data
		data, err = h.Drives()
		current = data.instance
	case strings.HasPrefix(earlier, byGuestInfo):
		var data Data
		if h.GuestInfo != nil && h.onVMware() {
			data, err = h.guestInfo()
		}
		current = data.instance
	case p != nil:
		s := h.connect(ctx, p)
		if id := s.instanceID(); id != "" {
			current = byCloud + id
		}
		err = s.err
	}
	if err != nil || current == "" {
		return earlier, false, err
	}
	return current, current != earlier && earlier != byCloud, nil
}

func (s *session) instanceID() string {
	switch s.name {
	case "aws":
		return s.get("meta-data/instance-id")
	case "gcp":
		return s.get("instance/id")
	case "azure":
		return s.tree(azureInstance).Get("compute").Get("vmId").Value()
	case "openstack":
		return s.tree("openstack/latest/meta_data.json").Get("uuid").Value()
	case "digitalocean":
		return s.tree("v1.json").Get("droplet_id").Value()
	case "hetzner":
		return s.tree("metadata").Get("instance-id").Value()
	}
	return ""
}
