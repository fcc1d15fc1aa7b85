package application

import (
	"compress/gzip"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// A site is a lab whose gateway is also a registry, and the operator's workstation.
type site struct {
	*lab.Lab
	cert, key string // files, for all of gatewayNames
	client    *http.Client
}

// gatewayNames has those of Docker Hub, which the lab cannot reach.
func gatewayNames() []string {
	return []string{"registry.test", "acme.test", "docker.io", "index.docker.io", "registry-1.docker.io"}
}

// proxiedDomains lead to the first node, which runs the proxy for HTTPS.
func proxiedDomains() []string { return []string{"first.test", "second.test", "third.test"} }

func newSite(l *lab.Lab) *site {
	s := &site{Lab: l, cert: l.Dir + "/gateway.pem", key: l.Dir + "/gateway.key"}
	addresses := map[string]string{"shop.test": floating}
	for _, host := range gatewayNames() {
		addresses[host] = lab.Gateway
	}
	for _, domain := range proxiedDomains() {
		addresses[domain] = lab.Subnet + "11"
	}
	l.ServeDNS(addresses)
	l.Write(l.Dir+"/resolv.conf", "nameserver "+lab.Gateway+"\n")
	l.Check(unix.Mount(l.Dir+"/resolv.conf", "/etc/resolv.conf", "", unix.MS_BIND, "")) // lab.Main has a mount namespace
	l.T.Cleanup(func() { l.Check(unix.Unmount("/etc/resolv.conf", unix.MNT_DETACH)) })

	l.Host("openssl", "ecparam", "-genkey", "-name", "prime256v1", "-noout", "-out", s.key)
	l.Host("openssl", "req", "-x509", "-key", s.key, "-out", s.cert, "-subj", "/CN=gateway", "-addext", "subjectAltName=DNS:"+strings.Join(gatewayNames(), ",DNS:"))
	pair, err := tls.LoadX509KeyPair(s.cert, s.key)
	l.Check(err)
	listener, err := tls.Listen("tcp", lab.Gateway+":443", &tls.Config{Certificates: []tls.Certificate{pair}})
	l.Check(err)
	l.Serve(listener, registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	s.client = &http.Client{Transport: trusting(l.Read(s.cert))}
	return s
}

func trusting(pem string) *http.Transport {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(pem))
	return &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
}

// addNode returns a node that trusts the registry.
func (s *site) addNode() *lab.Node {
	n := s.Add()
	for _, host := range gatewayNames() {
		s.Write(n.Dir+"/etc/docker/certs.d/"+host+"/ca.crt", s.Read(s.cert))
	}
	return n
}

// layer has BusyBox, some programs by their names in the image, and paths of the host.
func (s *site) layer(programs map[string]string, paths ...string) v1.Layer {
	root := s.T.TempDir()
	s.Check(os.MkdirAll(root+"/usr/local/bin", 0o755))
	for name, file := range programs {
		s.Host("install", file, filepath.Join(root, "usr/local/bin", name))
	}
	archive := filepath.Join(s.T.TempDir(), "layer.tar")
	s.Host("sh", append([]string{"testdata/image.sh", archive, root}, paths...)...)
	return s.layerOf(archive)
}

// layerOf returns the layer in a tar file.
func (s *site) layerOf(archive string) v1.Layer {
	layer, err := tarball.LayerFromFile(archive, tarball.WithCompressionLevel(gzip.NoCompression))
	s.Check(err)
	return layer
}

func (s *site) push(reference string, layer v1.Layer, config v1.Config) {
	s.pushLayers(reference, config, layer)
}

func (s *site) pushLayers(reference string, config v1.Config, layers ...v1.Layer) {
	config = asOfficial(reference, config)
	if !slices.ContainsFunc(config.Env, func(variable string) bool { return strings.HasPrefix(variable, "PATH=") }) {
		config.Env = append(config.Env, "PATH=/usr/local/bin:/usr/bin:/bin")
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH, Config: config, RootFS: v1.RootFS{Type: "layers"}})
	s.Check(err)
	image, err = mutate.AppendLayers(image, layers...)
	s.Check(err)
	tag, err := name.NewTag(reference)
	s.Check(err)
	s.Check(remote.Write(tag, image, remote.WithTransport(s.client.Transport)))
}
