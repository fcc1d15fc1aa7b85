//go:build full

package units

import (
	"io"
	"log"
	"net"
	"runtime"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

const (
	registryAddress = lab.Gateway + ":5000"
	repository      = registryAddress + "/app"
	baseImage       = repository + ":base"
)

// serveRegistry returns a function that publishes BusyBox under a tag. The image's environment has that tag.
func serveRegistry(l *lab.Lab) (publish func(tag string)) {
	listener, err := net.Listen("tcp", registryAddress)
	l.Check(err)
	l.Serve(listener, registry.New(registry.Logger(log.New(io.Discard, "", 0))))

	const pack = `cd "$0"; mkdir -p image/bin; cp /bin/busybox image/bin; for tool in sh sleep httpd; do ln -s busybox image/bin/$tool; done; tar -C image -cf layer.tar bin`
	l.Host("sh", "-ec", pack, l.Dir)
	layer, err := tarball.LayerFromFile(l.Dir + "/layer.tar")
	l.Check(err)
	return func(tag string) {
		settings := v1.Config{Env: []string{"PATH=/bin", "FROM_IMAGE=" + tag}}
		image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH, Config: settings, RootFS: v1.RootFS{Type: "layers"}})
		l.Check(err)
		image, err = mutate.AppendLayers(image, layer)
		l.Check(err)
		reference, err := name.NewTag(repository+":"+tag, name.Insecure)
		l.Check(err)
		l.Check(remote.Write(reference, image))
	}
}

// addNode returns a node that pulls from the registry.
func addNode(l *lab.Lab) *lab.Node {
	n := l.Add()
	l.Write(n.Dir+"/etc/docker/daemon.json", `{"insecure-registries": ["`+registryAddress+`"]}`)
	return n
}
