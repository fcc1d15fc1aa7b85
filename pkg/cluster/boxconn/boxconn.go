// Package boxconn connects noded to the boxd of its node, without starting one that is not running.
package boxconn

import (
	"os"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// Socket serves the Docker API.
const Socket = "/run/docker.sock"

// Marker exists while boxd runs. It is the PIDFile= of boxd.service.
const Marker = "/run/corebox/boxd.running"

const (
	database   = "/var/lib/boxd/box.db"
	blobs      = "/var/lib/boxd/images/blobs/sha256/"
	config     = "/etc/docker/daemon.json"
	apiVersion = "1.44"
)

// BlobFile returns where boxd has the config or a layer of an image, unless its data-root was changed. The digest is SHA-256, in hex.
func BlobFile(root local.Root, digest string) string { return root.Path(blobs + digest) }

// InUse reports whether boxd runs or may have containers. Connecting at any other time would start it
// for nothing, through its socket unit.
func InUse(root local.Root) bool {
	exists := func(path string) bool {
		_, err := os.Stat(root.Path(path))
		return err == nil
	}
	if !exists("/run/systemd/system") { // sd_booted(3)
		return exists(Socket)
	}
	return exists(Marker) || exists(database) || exists(config) // the last two as in boxd.path
}

// Runs reports whether boxd runs now.
func Runs(root local.Root) bool {
	if _, err := os.Stat(root.Path("/run/systemd/system")); err != nil {
		return InUse(root)
	}
	_, err := os.Stat(root.Path(Marker))
	return err == nil
}

// Client returns a client, which connects at its first call. The caller closes it.
func Client(root local.Root) (*client.Client, error) {
	return client.New(client.WithHost("unix://"+root.Path(Socket)), client.WithAPIVersion(apiVersion))
}
